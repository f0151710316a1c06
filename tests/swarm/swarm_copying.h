// Two training programs for the *swarm* test, which simulates many training jobs (*trials*) whose
// settings and faults are drawn from a seed. Both use the part of Hemiola's API that copies
// parameters instead of giving pointers to them: pull() and push() on the rows of a parameter
// table, or a replica of the model in the program's own array. They train within that API's loops,
// epochs() and blocks(); a *block* is a part of the training data that one worker processes.
//
// Both programs report two kinds of error to the Watch, the test's object that checks the job's
// invariants:
//
// - The program's count of the examples trained on so far, which Hemiola must restore in a
//   restarted process, is wrong at the start of an epoch.
// - The sum of the indices of an epoch's blocks, which Hemiola adds up over all workers, shows that
//   some block was not counted exactly once.
#pragma once

#include <cstdint>

#include "hemiola/run.h"
#include "tests/swarm/swarm_count.h"
#include "tests/swarm/swarm_trial.h"
#include "tests/swarm/swarm_watch.h"

namespace hemiola::swarm {

constexpr uint32_t kCopyingExamples = 1536;  // in an epoch

// The trial and the process in which a program runs, and the Watch to which it reports.
struct ProgramContext {
  const Trial& trial;
  Watch& watch;
  WatchedProcess& process;
};

// Adds 1 to rows of a table instead of learning, and records each addition in `ledger`
// (swarm_count.h). If trial.has_exact_table(), the program also pushes to a second table, which
// must apply every push exactly once even if work is repeated after a failure. It checks that table
// after each epoch, unless hooks.trusts_rows() returns false because failures have destroyed all
// copies of some rows, or because this process has been killed or has ended. `hooks` are the test's
// callbacks. `run` is the worker's handle on Hemiola's API.
void count_by_copying(Run& run, const ProgramContext& context, Ledger& ledger,
                      const CountHooks& hooks);

// Trains a linear regression on sparse features. The weights are a replica (the worker's own copy)
// if the trial synchronises workers by averaging their models, and otherwise a table that all
// workers share. If that table is sparse (any 64-bit number is a key), the program pushes
// gradients, which the table's optimizer applies.
void learn_by_copying(Run& run, const ProgramContext& context);

}  // namespace hemiola::swarm
