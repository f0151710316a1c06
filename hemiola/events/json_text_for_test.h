// Reads the numbers of a summary back.
#pragma once

#include <map>
#include <string>

#include "hemiola/unstable/core/text/json.h"

namespace hemiola {

// Collects all numbers under their paths, including those in nested objects and arrays.
inline void collect_numbers(const Json& json, const std::string& path,
                            std::map<std::string, double>& numbers) {
  if (const auto number = json.number()) numbers[path] = *number;
  const std::string start = path.empty() ? "" : path + "/";
  if (json.object()) {
    for (const auto& [name, value] : *json.object()) collect_numbers(value, start + name, numbers);
  }
  for (size_t i = 0; json.array() && i < json.array()->size(); ++i) {
    collect_numbers((*json.array())[i], start + std::to_string(i), numbers);
  }
}

// The name of a nested number joins its keys with slashes, as in "time/compute".
inline std::map<std::string, double> numbers_in_json(const std::string& text) {
  std::map<std::string, double> numbers;
  collect_numbers(parse_json(text, "the summary"), "", numbers);
  return numbers;
}

}  // namespace hemiola
