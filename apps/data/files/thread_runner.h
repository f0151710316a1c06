// Runs independent tasks on several threads, in order to read or generate data before training.
#pragma once

#include <cstdint>

#include "data/files/lines.h"

namespace hemiola {

// `threads` includes the calling thread.
Runner thread_runner(uint32_t threads);

}  // namespace hemiola
