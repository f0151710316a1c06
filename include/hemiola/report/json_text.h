// Reads and writes flat sets of named numbers as JSON, such as those in a run's summary.json.
#pragma once

#include <map>
#include <string>

namespace hemiola {

std::string to_json(const std::map<std::string, double>& numbers);

// All numbers in a JSON object, where nested ones have names like "time/compute". Throws an Error
// that names `path` if the text is not a JSON object.
std::map<std::string, double> numbers_in_json(const std::string& text, const std::string& path);

}  // namespace hemiola
