// Helpers for tests of EngineSettings.
#pragma once

#include <initializer_list>
#include <string>
#include <vector>

#include "hemiola/engine_settings.h"
#include "hemiola/error.h"

namespace hemiola {

// Parses assignments such as "cluster.nodes=3".
inline EngineSettings parsed(std::initializer_list<std::string> assignments) {
  std::vector<NamedSetting> written;
  for (const std::string& assignment : assignments) {
    const size_t at = assignment.find('=');
    written.push_back({assignment.substr(0, at), assignment.substr(at + 1), "the test"});
  }
  return EngineSettings::parse(written);
}

inline std::string parse_error(std::initializer_list<std::string> assignments) {
  try {
    parsed(assignments);
  } catch (const Error& e) {
    return e.what();
  }
  return "";
}

}  // namespace hemiola
