// Reads and writes maps from names to numbers as JSON, such as those in summary.json.
#pragma once

#include <map>
#include <string>

namespace hemiola {

std::string to_json(const std::map<std::string, double>& numbers);

// The name of a nested number joins its keys with slashes, as in "time/compute". Throws an Error
// that names `path` if the text is not a JSON object.
std::map<std::string, double> numbers_in_json(const std::string& text, const std::string& path);

}  // namespace hemiola
