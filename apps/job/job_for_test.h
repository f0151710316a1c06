// For tests: made() builds a Job, the validated description of what to train, from settings of the
// form key=value. error_of() returns the error message if the settings are invalid, and ""
// otherwise.
#pragma once

#include <initializer_list>
#include <string>

#include "hemiola/core/check.h"
#include "job/job.h"
#include "job/job_text.h"

namespace hemiola {

inline Job made(std::initializer_list<std::string> settings) { return make_job(settings); }

inline std::string error_of(std::initializer_list<std::string> settings) {
  try {
    made(settings);
  } catch (const Error& e) {
    return e.what();
  }
  return "";
}

}  // namespace hemiola
