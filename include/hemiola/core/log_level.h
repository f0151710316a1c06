// The severity of a log message. It has a header of its own because both the protocols and the
// event stream (events.h) need it.
#pragma once

#include <cstdint>

namespace hemiola {

enum class Level : uint8_t { debug, info, warning, error };

}  // namespace hemiola
