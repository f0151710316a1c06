// Runs independent tasks on several threads, in order to read or generate data before training.
#pragma once

#include <cstdint>

#include "data/files/lines.h"

namespace hemiola {

// Returns a Runner (a parallel for loop) that uses this many threads, including the calling one.
Runner thread_runner(uint32_t threads);

}  // namespace hemiola
