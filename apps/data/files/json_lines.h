// Presents a JSON Lines file as CSV, with the keys as the header, so that all CSV readers accept
// it.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "data/files/source.h"
#include "hemiola/unstable/core/text/json.h"

namespace hemiola {

std::optional<Json> try_parse_object(std::string_view text);

// `head` has already been read from `rest`. Only the keys in its complete lines become columns. The
// header shifts all line numbers by one, and a line that is not an object becomes a single field.
// If the first line is not an object, this returns nullptr and leaves both arguments unchanged.
std::unique_ptr<Source> json_lines(std::string& head, std::unique_ptr<Source>& rest);

}  // namespace hemiola
