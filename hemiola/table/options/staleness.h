// The consistency model of a table of parameters: how stale a value a worker may read, and how far
// it may run ahead of the others.
//
// Waiting for all workers after every step is slow, but unbounded staleness can prevent
// convergence. In the stale synchronous parallel model (SSP) each worker counts its steps with a
// clock, and may be at most a fixed number of clocks ahead of the slowest. BSP is the bound 0,
// async has no bound, and ESSP also refreshes cached rows eagerly, so one rule covers all four.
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
// push: owners keep all cached copies fresh (ESSP); otherwise only those that were prefetched.
// strict: a worker sees others' updates only of clocks that all workers have finished, and owners
//         add updates in a fixed order, so that runs are equal bit by bit.
struct StalenessRule {
  static constexpr int32_t kUnbounded = std::numeric_limits<int32_t>::max();

  int32_t bound = 0;
  bool push = false;
  bool strict = false;

  bool bounded() const { return bound != kUnbounded; }
  // Whether prefetching helps: a copy that arrives before the clock in which it is read may still
  // be fresh enough.
  bool fetches_ahead() const { return push || bound > 0; }

  // Returns the clock below which a copy must have all updates, if it is to be read at clock c.
  // `floor` is the clock of the last barrier: everybody sees what came before it, whatever the
  // bound.
  Clock needed(Clock c, Clock floor) const {
    if (!bounded() || c.value - bound < floor.value) return floor;
    return Clock{c.value - bound};
  }

  // May a worker start clock c while the slowest is at `slowest`?
  bool may_start(Clock c, Clock slowest) const {
    return !bounded() || slowest == kClockNever || c.value - slowest.value <= bound;
  }

  std::string name() const;  // "bsp", "bsp strict", "ssp(3)", "essp(3)", "async"
};

// Parses "shared", "bsp", "bsp strict", "ssp(3)", "essp(3)", "async"; throws Error that lists them.
// "shared" is async on one node.
StalenessRule parse_staleness(std::string_view text);

}  // namespace hemiola
