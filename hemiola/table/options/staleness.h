// A table's consistency model: how stale a value a worker may read, and how far it may run ahead.
// BSP is SSP with the bound 0, async has no bound, and ESSP also refreshes copies without being
// asked, so StalenessRule can describe all four.
//
// Sources: Ho et al., "More Effective Distributed ML via a Stale Synchronous Parallel Parameter
// Server", NIPS 2013; eager refresh as in Dai et al., AAAI 2015.
#pragma once

#include <limits>
#include <string>
#include <string_view>

#include "hemiola/core/types.h"

namespace hemiola {

// bound: a read at clock c sees every update of clocks <= c - bound - 1, of all workers.
// push: owners refresh copies without being asked, as in ESSP and async. Without it they may still
//       refresh prefetched copies (cache/cache_policy.h).
// strict: a worker sees others' updates only of clocks that all workers have finished, and owners
//         add updates in a fixed order, so that training is reproducible bit for bit.
struct StalenessRule {
  static constexpr int32_t kUnbounded = std::numeric_limits<int32_t>::max();

  int32_t bound = 0;
  bool push = false;
  bool strict = false;

  bool bounded() const { return bound != kUnbounded; }

  // The clock below which a copy must have all updates to be read at clock c. `floor` is the clock
  // of the last barrier.
  Clock needed(Clock c, Clock floor) const {
    if (!bounded() || c.value - bound < floor.value) return floor;
    return Clock{c.value - bound};
  }

  // A worker that waits at a barrier reports kClockNever, so that nobody waits for it.
  bool may_start(Clock c, Clock slowest) const {
    return !bounded() || slowest == kClockNever || c.value - slowest.value <= bound;
  }

  // "bsp", "bsp strict", "ssp(3)", "essp(3)" or "async". The number is the bound.
  std::string name() const;
};

// The inverse of name(). It also accepts "shared", which is async among the threads of a single
// node, and throws Error for any other text.
StalenessRule parse_staleness(std::string_view text);

}  // namespace hemiola
