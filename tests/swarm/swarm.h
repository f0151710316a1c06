// Simulates whole jobs whose nodes die, return, freeze and lose their connections. A seed
// determines the scheme, the number of nodes, and what goes wrong when. Each job is checked for
// what must hold in every run (swarm_watch.h). Its processes run programs on the public API: the
// trainer of the built-in models at the zero-copy level, or those of swarm_copying.h.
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
  std::string wrong;       // empty: every check has passed
  bool lost = false;       // all nodes with the job's state were gone at once, which ends a job
  double first_loss = 0;   // of the first epoch
  double loss = 0;         // of the last one
  uint64_t rows_lost = 0;  // rows that went back to earlier values
  bool both_died = false;  // a node and the keeper of its backups, before their rows had moved
  uint64_t deaths_in_moves = 0;  // of a counting job
  uint64_t rows_counted = 0;     // rows that were compared with the ledger of a counting job
  TableStateMachine::Bookkeeping bookkeeping;  // largest on any node of a counting job
  uint64_t views = 0;
  uint32_t max_nodes = 0;  // of any membership
  uint64_t events = 0;
  double hours = 0;                             // simulated
  std::map<sim::Fault::Kind, uint64_t> faults;  // faults that happened
  uint64_t fenced = 0;                          // living nodes that were removed
  std::set<NodeId> fenced_nodes;
  uint64_t partitions = 0;  // that began before the job ended
  uint64_t left = 0;        // nodes that left on request
};

// Shares data between trials, so that they are generated once.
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
