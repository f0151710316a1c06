// The severity of a log message. It has a header of its own because two layers need it: the code by
// which the nodes of a job communicate, and the code that reports the events of a training run to
// the user (events.h).
#pragma once

#include <cstdint>

namespace hemiola {

enum class Level : uint8_t { debug, info, warning, error };

}  // namespace hemiola
