// Message kinds (the numbers that identify the type of a message; core/message.h) for the toy
// protocols of tests. A test node runs a toy protocol instead of the parameter server, so these
// numbers are in the range of kinds that a node delivers to its parameter server. No real protocol
// uses them.
#pragma once

#include "hemiola/core/message.h"

namespace hemiola {

inline constexpr Kind kToyRequest{0x02f0}, kToyAnswer{0x02f1}, kToyUpdate{0x02f2};

}  // namespace hemiola
