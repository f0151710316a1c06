// For tests: limits on elapsed time hold only on an idle machine, so tests enforce them only when
// they run as a benchmark.
#pragma once

#include <cstdlib>

namespace hemiola::test {

// Whether the test should enforce its time limits. The benchmark script bench/time_limits.sh asks
// for that by setting the environment variable.
inline bool timed() { return std::getenv("HEMIOLA_TIMED") != nullptr; }

}  // namespace hemiola::test
