// Message kinds (core/message.h) for the toy protocols of tests, which a node runs instead of the
// protocol of the parameter tables. No real protocol uses these numbers.
#pragma once

#include "hemiola/core/message.h"

namespace hemiola {

inline constexpr Kind kToyRequest{0x02f0}, kToyAnswer{0x02f1}, kToyUpdate{0x02f2};

}  // namespace hemiola
