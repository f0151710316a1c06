// Two training programs for the *swarm* test, which runs many jobs (*trials*) whose settings and
// faults are drawn from a seed. They use the calls of the API that copy values to and from the
// engine: pull(), push() or a replica, within the loops epochs() and blocks(). Both report to the
// Watch, which checks the job's invariants, if the state that they have registered with the engine
// is not that of their epoch, or if the totals of a loop do not contain each block of data exactly
// once.
#pragma once

#include <cstdint>

#include "hemiola/run.h"
#include "tests/swarm/swarm_count.h"
#include "tests/swarm/swarm_trial.h"
#include "tests/swarm/swarm_watch.h"

namespace hemiola::swarm {

constexpr uint32_t kCopyingExamples = 1536;  // in an epoch

// The process in which a program runs. `life` identifies it among the successive processes of its
// node.
struct Process {
  const Trial& trial;
  Watch& watch;
  Life& life;
};

// Adds 1 to rows instead of learning, and records each addition in `ledger` (swarm_count.h). If the
// trial has a table that promises to apply every push exactly once, it also checks that, for as
// long as `hooks` says that the rows can be trusted.
void count_by_copying(Run& run, const Process& process, Ledger& ledger, const CountHooks& hooks);

// A sparse linear regression, whose weights are a replica (the worker's own copy) under the schemes
// that average models, and a shared table otherwise. A sparse table gets gradients, which its
// optimizer applies.
void learn_by_copying(Run& run, const Process& process);

}  // namespace hemiola::swarm
