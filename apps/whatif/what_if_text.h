// Formats the answer of what_if(), which predicts from the measurements of a training run how fast
// it would be on other machines and with other methods of synchronisation. For people the answer is
// a table of the predictions, followed by the assumptions behind them, and for programs it is JSON
// (docs/guides/what-if.md).
#pragma once

#include <string>

#include "hemiola/core/text/json.h"
#include "whatif/what_if.h"

namespace hemiola::whatif {

// `run` names the measured run in the output, for example by its folder.
std::string answer_text(const std::string& run, const Answer& answer);
Json answer_json(const std::string& run, const Answer& answer);

}  // namespace hemiola::whatif
