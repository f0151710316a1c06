// The *swarm* tests simulate whole jobs, called *trials* (swarm_trial.h), whose nodes fail,
// restart, freeze and lose their connections, and check their invariants (swarm_watch.h). The nodes
// use only the public API, through the trainer of the built-in models or the loops of
// swarm_copying.h.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "hemiola/sim/faults.h"
#include "hemiola/table/state_machine.h"
#include "job/job.h"
#include "tests/swarm/swarm_trial.h"

namespace hemiola::swarm {

struct Outcome {
  std::string error;  // the failed check; empty if all have passed
  // The job did not finish, for a reason that is not a bug: all nodes that had its model and
  // training progress were gone at once, or all that remained had been asked to leave.
  bool lost = false;
  double loss = 0;         // the training loss of the last epoch
  uint64_t rows_lost = 0;  // rows with no copy left, reset to checkpointed or initial values
  // Whether both failed before new backups were made. It is set only in counting jobs with
  // Trial::has_large_tables().
  bool owner_and_backup_failed = false;
  // Only in a counting job.
  uint64_t failures_during_migration = 0;
  uint64_t rows_checked = 0;  // rows that were compared with the ledger of a counting job
  // The peak sizes, in a counting job.
  TableStateMachine::Bookkeeping bookkeeping;
  uint64_t memberships = 0;
  uint32_t max_nodes = 0;  // of any membership
  uint64_t events = 0;     // handled by the simulator
  double hours = 0;        // simulated
  // Kills and requests to leave count if they happened. Other faults count once they are scheduled,
  // even if the job ends before they are due.
  std::map<sim::Fault::Kind, uint64_t> faults;
  uint64_t fenced = 0;  // nodes that were excluded while still running
  std::set<NodeId> fenced_nodes;
  uint64_t partitions = 0;  // network partitions that began before the job ended
  uint64_t left = 0;        // nodes that left the job because they were asked to
};

// Trials with the same settings share their training data.
class TrialRunner {
 public:
  Outcome run(const Trial& trial);
  // Throws Error if the run without faults fails a check.
  double fault_free_loss(const Trial& trial);

 private:
  struct Entry {
    Job job;
    std::unique_ptr<LoadedTask> task;
  };
  Entry& entry(const Trial& trial);

  std::map<std::string, Entry> entries_;  // keyed by a text made of the trial's settings
};

}  // namespace hemiola::swarm
