// A file with a JSON object on each line, as if it were a CSV file whose heading has the keys.
#pragma once

#include <memory>
#include <string>

#include "data/files/source.h"

namespace hemiola {

// `head`: the begin of the file, which was read from `rest`. Columns are the keys that it has. A
// line stays a line, so one below the heading. Those that are no object stand in one column.
// nullptr, and nothing is taken, if the first line is no object.
std::unique_ptr<Source> json_lines(std::string& head, std::unique_ptr<Source>& rest);

}  // namespace hemiola
