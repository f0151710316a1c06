// For tests: limits on elapsed time hold only on an idle machine, so only a bench enforces them.
#pragma once

#include <cstdlib>

namespace hemiola::test {

// True if bench/time_limits.sh runs the test.
inline bool timed() { return std::getenv("HEMIOLA_TIMED") != nullptr; }

}  // namespace hemiola::test
