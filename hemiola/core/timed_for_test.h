// For tests: limits on elapsed time hold only on an idle machine, so tests enforce them only when
// they run as a benchmark.
#pragma once

#include <cstdlib>

namespace hemiola::test {

// True if bench/time_limits.sh runs the test.
inline bool timed() { return std::getenv("HEMIOLA_TIMED") != nullptr; }

}  // namespace hemiola::test
