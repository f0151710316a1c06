// Message kinds for the toy protocols of tests. They are unused numbers in the range of
// StateMachineId::table, whose place a toy protocol takes.
#pragma once

#include "hemiola/core/message.h"

namespace hemiola {

inline constexpr Kind kToyRequest{0x02f0}, kToyAnswer{0x02f1}, kToyUpdate{0x02f2};

}  // namespace hemiola
