// Presents the answer of what_if(): for people as a table that is followed by its assumptions, and
// for programs as JSON (docs/guides/what-if.md).
#pragma once

#include <string>

#include "hemiola/core/text/json.h"
#include "whatif/what_if.h"

namespace hemiola::whatif {

// `run` is the name under which the user knows the run.
std::string answer_text(const std::string& run, const Answer& answer);
Json answer_json(const std::string& run, const Answer& answer);

}  // namespace hemiola::whatif
