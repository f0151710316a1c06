// Builds jobs for tests from settings of the form key=value.
#pragma once

#include <initializer_list>
#include <string>

#include "hemiola/unstable/core/check.h"
#include "job/job.h"
#include "job/job_text.h"

namespace hemiola {

inline Job job_with(std::initializer_list<std::string> settings) { return make_job(settings); }

inline std::string error_of(std::initializer_list<std::string> settings) {
  try {
    job_with(settings);
  } catch (const Error& e) {
    return e.what();
  }
  return "";
}

}  // namespace hemiola
