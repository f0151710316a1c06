// The *swarm* tests are randomised tests that simulate whole training jobs whose nodes fail,
// restart, freeze (are suspended for a while) and lose their connections. One such job is a
// *trial*. A seed determines how its workers synchronise the model, the number of nodes, and what
// goes wrong when. Each trial is checked for invariants, for example that every example is counted
// once per epoch (swarm_watch.h). Its nodes use only the public API. They run either the
// training loop of Hemiola's built-in models, which updates rows of the parameter matrices in
// place, or the custom training loops of swarm_copying.h, which pull and push copies of rows. Some
// trials are *counting jobs*, which learn nothing. They add counts to rows, which are compared with
// a separate record of all additions (the ledger).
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

// The result of a trial.
struct Outcome {
  std::string error;  // the failed check; empty if all have passed
  // The job did not finish, for a reason that is not a bug: all nodes that had its model and
  // training progress were gone at once, or all that remained had been asked to leave.
  bool lost = false;
  double loss = 0;         // the training loss of the last epoch
  uint64_t rows_lost = 0;  // rows with no copy left, reset to checkpointed or initial values
  // Whether a node and the node with the backups of its rows both failed before new backups were
  // made. It is set only in counting jobs in which training continues while rows are copied between
  // nodes (Trial::has_large_tables).
  bool owner_and_backup_failed = false;
  // In a counting job: the nodes that were killed while rows were being redistributed after a
  // change of the set of nodes.
  uint64_t failures_during_migration = 0;
  uint64_t rows_checked = 0;  // rows that were compared with the ledger of a counting job
  // In a counting job: the peak sizes of the data that a node holds besides rows, such as its log
  // of updates.
  TableStateMachine::Bookkeeping bookkeeping;
  uint64_t memberships = 0;  // distinct memberships (versions of the set of nodes)
  uint32_t max_nodes = 0;    // of any membership
  uint64_t events = 0;       // handled by the simulator
  double hours = 0;          // simulated
  // Kills and requests to leave count if they happened. Other faults count once they are scheduled,
  // even if the job ends before they are due.
  std::map<sim::Fault::Kind, uint64_t> faults;
  uint64_t fenced = 0;            // nodes that were excluded while still running
  std::set<NodeId> fenced_nodes;  // their ids
  uint64_t partitions = 0;        // network partitions that began before the job ended
  uint64_t left = 0;              // nodes that left the job because they were asked to
};

// Runs trials. It keeps their training data, so that trials with the same settings generate them
// only once.
class TrialRunner {
 public:
  Outcome run(const Trial& trial);
  // Runs the same trial without faults, and returns the loss of its last epoch. Throws Error if
  // that run fails a check.
  double fault_free_loss(const Trial& trial);

 private:
  struct Entry {
    Job job;                           // the settings
    std::unique_ptr<LoadedTask> task;  // the model with its training data
  };
  Entry& entry(const Trial& trial);

  std::map<std::string, Entry> entries_;  // keyed by a text made of the trial's settings
};

}  // namespace hemiola::swarm
