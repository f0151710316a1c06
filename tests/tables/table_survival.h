// Runs random updates on tables whose nodes fail and join, one membership generation after another,
// and checks afterwards which updates the rows contain.
//
// A row has a cell for each worker that ever exists. A worker adds 1 to its own cell, by pushes and
// in place. So each cell shows how many updates by which worker are in; each must be there once.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/sim/world.h"
#include "hemiola/table/state_machine.h"
#include "tests/tables/visibility_oracle.h"

namespace hemiola::survival {

using oracle::Violation;

struct Scenario {
  uint64_t seed = 1;
  uint32_t nodes = 3;  // in the first generation
  uint32_t newcomers = 0;
  uint32_t workers_per_node = 1;
  uint32_t rows = 12;
  uint32_t copies = 2;
  uint32_t clocks = 8;  // of each worker per generation
  uint32_t calls = 6;   // of each worker per clock
  uint32_t barrier_every = 0;
  // Updates that a node's workers made at least this long before it failed must survive.
  Duration lag = seconds(1e6);
  TableOptions table;  // make_tables() fills in its shape

  uint32_t cells() const { return (nodes + newcomers) * workers_per_node; }
  std::vector<TableOptions> make_tables() const;
};

// A node through all generations: its name stays, its rank changes.
struct ClusterNode {
  uint32_t name = 0;
  TableHandoverState handover_state;  // from the last generation
};

// What was added to a cell of a row, and how much of it may be missing.
struct Count {
  int64_t added = 0;
  int64_t under_way = 0;      // in calls that were posted but not handled yet
  int64_t in_doubt = 0;       // by a call that was interrupted
  int64_t may_lack = 0;       // because the worker's node has failed
  std::vector<Instant> when;  // times of `added`, if Scenario::lag is set
};

class SimulatedCluster {
 public:
  explicit SimulatedCluster(Scenario scenario);

  struct Ending {
    bool finished = false;  // all workers have finished
    std::string stuck;
    uint64_t events = 0;
  };
  // Runs one generation of all present nodes, with these failures. It ends at `end` even if the
  // workers have not finished, and then the failed nodes are removed. Throws Violation.
  struct Kill {
    uint32_t name = 0;
    Instant at;
    bool once_started = false;  // not before workers run
  };
  Ending run_generation(sim::WorldOptions world, const std::vector<Kill>& kills, Instant end);
  // True if this node must not fail, because a neighbour has failed since all rows last had two
  // copies, and rows do not survive the loss of both.
  bool is_needed(uint32_t name) const;
  void shorten(uint32_t clocks) { scenario_.clocks = clocks; }
  void join(uint32_t name) { present_nodes_.push_back({name, {}}); }

  // Runs one more generation without work. Then every row must have one owner and the right values.
  void check_rows(sim::WorldOptions world);

  const std::vector<ClusterNode>& present_nodes() const { return present_nodes_; }
  uint64_t lost() const { return lost_; }  // rows that no node had, in total
  uint64_t reads() const { return reads_; }
  // The peak of the recovery state on any node, and what remains of it when the job is idle.
  const TableStateMachine::Remembered& most() const { return most_; }
  const TableStateMachine::Remembered& left() const { return left_; }
  const Scenario& scenario() const { return scenario_; }
  Count& count(uint32_t cell, Key key) {
    return counts_[size_t{cell} * scenario_.rows + key.value];
  }
  const Count& count(uint32_t cell, Key key) const {
    return counts_[size_t{cell} * scenario_.rows + key.value];
  }
  float start(Key key, uint32_t cell) const {
    return start_[size_t{key.value} * scenario_.cells() + cell];
  }
  // At the end of the last generation: workers ran while rows were due.
  bool moving() const { return moving_; }
  bool started() const { return started_; }
  void added(uint32_t cell, Key key, Instant when) {
    Count& count = this->count(cell, key);
    ++count.added;
    if (scenario_.lag < seconds(1e6)) count.when.push_back(when);
  }
  void has_started() { started_ = true; }
  // Checks a row that a worker has read: its own cell is exact, the others are not too large.
  void check_read(uint32_t cell, Key key, const float* row);

 private:
  void work(WorkerPort& port, TableSet& tables, uint32_t cell);
  uint32_t rank_of(uint32_t name) const;
  void count_remembered(const std::vector<TableStateMachine*>& machines, sim::World& world,
                        TableStateMachine::Remembered& most) const;
  void count_out(uint32_t name, Instant failed_at);
  void count_lost_rows(const std::vector<TableStateMachine*>& machines, sim::World& world);
  void settle(sim::World& world, const std::vector<TableStateMachine*>& machines);

  Scenario scenario_;
  uint64_t generation_ = 0;
  std::vector<ClusterNode> present_nodes_;        // by rank
  std::vector<std::optional<NodeId>> ranks_now_;  // by rank in the last generation
  std::vector<Count> counts_;
  std::vector<float> start_;
  Instant failed_at_;                            // the last failure
  bool started_ = false;                         // workers have run in this generation
  std::vector<std::vector<uint32_t>> rings_;     // names in each generation since whole_
  std::vector<std::unique_ptr<TableSet>> sets_;  // of the last generation, by rank
  bool whole_ = true;                            // all rows were on two nodes
  bool moving_ = false;
  uint64_t lost_ = 0;
  uint64_t reads_ = 0;
  TableStateMachine::Remembered most_;
  TableStateMachine::Remembered left_;
};

}  // namespace hemiola::survival
