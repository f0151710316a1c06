// The swarm's programs for the copying level of the API: epochs() with registered state, blocks(),
// and pull(), push() or a replica. Both programs report to the Watch if the state is not that of
// their epoch, or if the totals of a loop do not contain each block exactly once.
#pragma once

#include <cstdint>

#include "hemiola/run.h"
#include "tests/swarm/swarm_count.h"
#include "tests/swarm/swarm_trial.h"
#include "tests/swarm/swarm_watch.h"

namespace hemiola::swarm {

constexpr uint32_t kCopyingExamples = 1536;  // in an epoch

// The process in which a program runs.
struct Process {
  const Trial& trial;
  Watch& watch;
  const Life& life;
};

// Counts like count_task(). If the trial has an exact table, it also checks that this has every
// push exactly once, for as long as `hooks` trusts the rows.
void count_by_copying(Run& run, const Process& process, Ledger& ledger, const CountHooks& hooks);

// A sparse linear regression, whose weights are a replica under averaging and a table otherwise. A
// sparse table gets gradients, which its optimizer applies.
void learn_by_copying(Run& run, const Process& process);

}  // namespace hemiola::swarm
