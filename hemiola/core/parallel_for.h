// Lets the event loop spread a long computation over threads, while it remains a single event.
#pragma once

#include <cstddef>
#include <functional>

namespace hemiola {

inline constexpr size_t kMaxParallelThreads = 4;

// Calls that run at the same time differ in `thread` < kMaxParallelThreads. It must not throw.
using ParallelTask = std::function<void(size_t index, size_t thread)>;

// Calls `task` for each index below `count`, in any order, and waits for all calls. Together they
// read about `bytes`, which decides how many threads are worth waking.
using ParallelFor = std::function<void(size_t count, size_t bytes, const ParallelTask& task)>;

inline void serial_for(size_t count, size_t /*bytes*/, const ParallelTask& task) {
  for (size_t index = 0; index < count; ++index) task(index, 0);
}

}  // namespace hemiola
