// Randomised tests that simulate whole training jobs whose nodes fail, return, freeze and lose
// their connections. One such job is a *trial*. A seed determines its synchronisation scheme, the
// number of nodes, and what goes wrong when. Each job is checked for what must hold in every run
// (swarm_watch.h). Its processes use only the public API. They run either the trainer of the
// built-in models, which updates rows of parameters in place, or the programs of swarm_copying.h,
// which pull and push copies of rows. A *counting job* learns nothing. It adds counts to rows,
// which are compared with a separate record of all additions (the ledger).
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
  std::string wrong;       // the failed check; empty if all have passed
  bool lost = false;       // all nodes with the job's state were gone at once, which ends a job
  double first_loss = 0;   // of the first epoch
  double loss = 0;         // of the last one
  uint64_t rows_lost = 0;  // rows that went back to earlier values
  // Whether a node and the node with its backups both failed before their rows were copied again.
  bool both_died = false;
  uint64_t deaths_in_moves = 0;  // in a counting job: nodes killed while rows were being moved
  uint64_t rows_counted = 0;     // rows that were compared with the ledger of a counting job
  // In a counting job: the most that any node held besides rows, such as logs of updates.
  TableStateMachine::Bookkeeping bookkeeping;
  uint64_t views = 0;      // distinct memberships (versions of the set of nodes)
  uint32_t max_nodes = 0;  // of any membership
  uint64_t events = 0;     // handled by the simulator
  double hours = 0;        // simulated
  std::map<sim::Fault::Kind, uint64_t> faults;  // faults that happened
  uint64_t fenced = 0;                          // living nodes that were removed
  std::set<NodeId> fenced_nodes;
  uint64_t partitions = 0;  // network partitions that began before the job ended
  uint64_t left = 0;        // nodes that left on request
};

// Runs trials. It keeps their training data, so that trials with the same settings generate them
// only once.
class Yard {
 public:
  Outcome run(const Trial& trial);
  // The loss of the last epoch if nothing goes wrong.
  double calm_loss(const Trial& trial);

 private:
  struct Entry {
    Job job;
    std::unique_ptr<LoadedTask> task;
  };
  Entry& entry(const Trial& trial);

  std::map<std::string, Entry> entries_;
};

}  // namespace hemiola::swarm
