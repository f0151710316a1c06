// Message kinds (the numbers that identify the type of a message; core/message.h) for the toy
// protocols of tests. A test node runs such a protocol in place of that of the parameter server, so
// these numbers are in the range that is delivered to the parameter server. No real protocol uses
// them.
#pragma once

#include "hemiola/core/message.h"

namespace hemiola {

inline constexpr Kind kToyRequest{0x02f0}, kToyAnswer{0x02f1}, kToyUpdate{0x02f2};

}  // namespace hemiola
