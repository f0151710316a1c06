// Reads and writes maps from names to numbers as JSON, such as those in summary.json, the file with
// the results of a training run.
#pragma once

#include <map>
#include <string>

namespace hemiola {

std::string to_json(const std::map<std::string, double>& numbers);

// Returns all numbers in the JSON object `text`. The name of a nested number joins its keys with
// slashes, as in "time/compute". Throws Error if the text is not a JSON object. `path` is the file
// that the text came from, and is used only in that error message.
std::map<std::string, double> numbers_in_json(const std::string& text, const std::string& path);

}  // namespace hemiola
