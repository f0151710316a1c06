// The severity of a log message.
#pragma once

#include <cstdint>

namespace hemiola {

enum class Level : uint8_t { debug, info, warning, error };

}  // namespace hemiola
