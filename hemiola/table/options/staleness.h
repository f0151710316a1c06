// The consistency model of a table of parameters: how stale a value a worker may read, and how far
// it may run ahead of the others.
//
// Waiting for all workers after every step is slow, but unbounded staleness can prevent
// convergence. In the stale synchronous parallel model (SSP) each worker counts its steps with a
// clock, and may be at most a fixed number of clocks ahead of the slowest. BSP (bulk synchronous
// parallel) is the bound 0, async has no bound, and ESSP (eager SSP) also refreshes cached rows
// without being asked, so StalenessRule can describe all four.
//
// Sources: Ho et al., "More Effective Distributed ML via a Stale Synchronous Parallel Parameter
// Server", NIPS 2013; eager refresh as in Dai et al., AAAI 2015.
#pragma once

#include <limits>
#include <string>
#include <string_view>

#include "hemiola/core/types.h"

namespace hemiola {

// Each row of a table is stored by one node, its *owner*, and other nodes may cache a *copy* of it.
//
// bound: a read at clock c sees every update of clocks <= c - bound - 1, of all workers.
// push: owners refresh copies without being asked, as in ESSP and async. Without it they may still
//       refresh prefetched copies (cache/cache_policy.h). A copy that its owner does not refresh is
//       fetched again when it has become too stale.
// strict: a worker sees others' updates only of clocks that all workers have finished, and owners
//         add updates in a fixed order, so that training is reproducible bit for bit.
struct StalenessRule {
  static constexpr int32_t kUnbounded = std::numeric_limits<int32_t>::max();

  int32_t bound = 0;
  bool push = false;
  bool strict = false;

  bool bounded() const { return bound != kUnbounded; }

  // Returns the clock below which a copy must have all updates, if it is to be read at clock c.
  // `floor` is the clock of the last barrier: every worker sees all updates from before that
  // barrier, whatever the bound.
  Clock needed(Clock c, Clock floor) const {
    if (!bounded() || c.value - bound < floor.value) return floor;
    return Clock{c.value - bound};
  }

  // May a worker start clock c while the slowest is at `slowest`? A worker that waits at a barrier
  // reports the clock kClockNever, which stands for infinity, so that nobody waits for it.
  bool may_start(Clock c, Clock slowest) const {
    return !bounded() || slowest == kClockNever || c.value - slowest.value <= bound;
  }

  // "bsp", "bsp strict", "ssp(3)", "essp(3)" or "async". The number is the bound.
  std::string name() const;
};

// Parses "shared", "bsp", "bsp strict", "ssp(3)", "essp(3)" or "async". For any other text it
// throws an Error that lists these forms. "shared" is async among the threads of a single node,
// which share the table in memory.
StalenessRule parse_staleness(std::string_view text);

}  // namespace hemiola
