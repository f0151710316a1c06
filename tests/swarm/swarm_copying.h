// The swarm's programs for the copying level of the API. Both report to the Watch if their
// registered state is wrong at the start of an epoch, or if a block was not counted exactly once.
#pragma once

#include <cstdint>

#include "hemiola/run.h"
#include "tests/swarm/swarm_count.h"
#include "tests/swarm/swarm_trial.h"
#include "tests/swarm/swarm_watch.h"

namespace hemiola::swarm {

constexpr uint32_t kCopyingExamples = 1536;  // in an epoch

struct ProgramContext {
  const Trial& trial;
  Watch& watch;
  WatchedProcess& process;
};

// A counting job (swarm_count.h). If trial.has_exactly_once_table(), it also pushes to an
// exactly-once table, which it checks after each epoch as long as hooks.trusts_rows().
void count_by_copying(Run& run, const ProgramContext& context, Ledger& ledger,
                      const CountHooks& hooks);

// Trains a linear regression on sparse features. The weights are a replica under an averaging
// scheme, and otherwise a table, which has an optimizer if it is sparse.
void learn_by_copying(Run& run, const ProgramContext& context);

}  // namespace hemiola::swarm
