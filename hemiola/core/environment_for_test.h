// The environment variables that change how thoroughly the tests run.
#pragma once

#include <cstdint>
#include <cstdlib>

namespace hemiola::test {

// Whether to enforce time limits, as bench/time_limits.sh does on an idle machine.
inline bool timed() { return std::getenv("HEMIOLA_TIMED") != nullptr; }

// Whether sweeps have their full length, as under `scripts/test.sh --all`.
inline bool all_seeds() { return std::getenv("HEMIOLA_ALL_SEEDS") != nullptr; }

// Where sweeps begin. The scheduled workflow chooses a new value each time.
inline uint64_t first_seed() {
  const char* text = std::getenv("HEMIOLA_FIRST_SEED");
  return text ? std::strtoull(text, nullptr, 10) : 1;
}

}  // namespace hemiola::test
