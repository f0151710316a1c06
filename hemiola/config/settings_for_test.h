// Helpers for tests of EngineSettings, the settings of the Hemiola library itself, as opposed to
// those of a model or its data.
#pragma once

#include <initializer_list>
#include <string>
#include <vector>

#include "hemiola/engine_settings.h"
#include "hemiola/error.h"

namespace hemiola {

// Parses assignments of the form key=value, such as "cluster.nodes=3". Throws Error if they are
// invalid. Its message names "the test" as their source.
inline EngineSettings parsed(std::initializer_list<std::string> assignments) {
  std::vector<NamedSetting> written;
  for (const std::string& assignment : assignments) {
    const size_t at = assignment.find('=');
    written.push_back({assignment.substr(0, at), assignment.substr(at + 1), "the test"});
  }
  return EngineSettings::parse(written);
}

// The message of the Error that parsed() throws, or an empty string if the assignments are valid.
inline std::string parse_error(std::initializer_list<std::string> assignments) {
  try {
    parsed(assignments);
  } catch (const Error& e) {
    return e.what();
  }
  return "";
}

}  // namespace hemiola
