// Formats the answer of what_if() as a table with its assumptions, or as JSON.
#pragma once

#include <string>

#include "hemiola/unstable/core/text/json.h"
#include "whatif/what_if.h"

namespace hemiola::whatif {

// `run` names the measured run in the output, for example by its folder.
std::string answer_text(const std::string& run, const Answer& answer);
Json answer_json(const std::string& run, const Answer& answer);

}  // namespace hemiola::whatif
