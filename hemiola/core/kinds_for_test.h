// Kinds of messages for the toy protocols of tests, which run in the place of the tables' state
// machine. No real protocol uses these numbers.
#pragma once

#include "hemiola/core/message.h"

namespace hemiola {

inline constexpr Kind kToyRequest{0x02f0}, kToyAnswer{0x02f1}, kToyUpdate{0x02f2};

}  // namespace hemiola
