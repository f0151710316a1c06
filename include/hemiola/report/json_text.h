// Reads and writes flat sets of named numbers as JSON, such as those in a run's summary.json.
#pragma once

#include <map>
#include <string>

namespace hemiola {

std::string to_json(const std::map<std::string, double>& numbers);

// The numbers of an object, with nested ones as "time/compute". Throws Error, which names
// `path`, if the text is no JSON object.
std::map<std::string, double> numbers_in_json(const std::string& text, const std::string& path);

}  // namespace hemiola
