// Presents a JSON Lines file as CSV, with the keys of its objects as the header line, so that all
// code that reads training data from CSV files accepts it too.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "data/files/source.h"
#include "hemiola/core/text/json.h"

namespace hemiola {

// Returns nullopt if the text is not valid JSON, or its value is not an object.
std::optional<Json> try_parse_object(std::string_view text);

// A Source is a stream of a file's bytes. `head` is the beginning of the file, which has already
// been read, and `rest` delivers the remainder. The keys in the complete lines of `head` become the
// columns, and any other keys are ignored. Each input line gives one output line, so the header
// makes all line numbers larger by one. A line that is not an object becomes a CSV line with a
// single field, which holds its text. If the first line is not an object, this returns nullptr and
// leaves both arguments unchanged.
std::unique_ptr<Source> json_lines(std::string& head, std::unique_ptr<Source>& rest);

}  // namespace hemiola
