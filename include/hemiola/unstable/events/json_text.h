// Reads and writes maps from names to numbers as JSON, such as those in summary.json.
#pragma once

#include <map>
#include <string>

namespace hemiola {

std::string to_json(const std::map<std::string, double>& numbers);

}  // namespace hemiola
