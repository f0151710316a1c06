// Runs random updates on a simulated table while nodes fail, leave and join.
//
// A row has a cell (one float) for each worker that ever exists, which counts that worker's
// updates. All updates of a surviving node must be there exactly once. A failed node may lose those
// that were not *secured* by Client::request_safe_point().
#pragma once

#include <cstdint>
#include <memory>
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
  // How many processes may join later.
  uint32_t joining_nodes = 0;
  std::vector<uint64_t> machines = {};  // by ClusterNode::number; empty: all are on one
  uint32_t workers_per_node = 1;
  uint32_t rows = 12;
  uint32_t clocks = 8;  // steps of each worker per generation
  uint32_t calls = 6;   // accesses of each worker per step
  // Steps between two barriers, at least 2; 0: no barriers between steps.
  uint32_t barrier_every = 0;
  bool secures = false;  // workers call Client::request_safe_point() after random steps
  // Sets TableSet::pause_copying.
  bool pauses_copying = false;
  // Updates that a node's workers made at least this long before it failed must survive.
  Duration lag = seconds(1e6);
  TableOptions table;  // make_setup() fills in its name, size and initial values
  size_t max_message_bytes = TableSetup{}.max_message_bytes;  // a larger one is a Violation
  oracle::Variation variation = {.copies = 2};

  uint32_t cells() const { return (nodes + joining_nodes) * workers_per_node; }
  TableSetup make_setup() const;
};

// One process of the job, through all generations.
struct ClusterNode {
  uint32_t name = 0;    // no other process has it; it determines the workers' cells
  uint32_t number = 0;  // determines which partitions have their home here; rejoin() reuses it
  std::unique_ptr<TableSet> tables;  // its part of the table; null before its first generation
};

// How much was added to a cell of a row, and how much of it may be missing.
struct Count {
  int64_t added = 0;
  int64_t in_call = 0;         // being added by a push that has not returned yet
  int64_t secured = 0;         // this much of `added` survives the failure of the worker's node
  int64_t may_be_missing = 0;  // how much of `added` a failure may have destroyed
  std::vector<Instant> when;   // the time of each addition, if Scenario::lag is below its default
};

class SimulatedCluster {
 public:
  explicit SimulatedCluster(Scenario scenario);

  struct GenerationResult {
    bool finished = false;  // all workers have finished
    // Why the simulation could not continue, if it got stuck.
    std::string stuck;
    uint64_t events = 0;  // how many the simulator has processed
  };
  // Makes the process with this ClusterNode::name fail at the time `at`.
  struct Kill {
    uint32_t name = 0;
    Instant at;
    bool once_started = false;  // delay the failure until the workers have started
  };
  // The generation ends at `end` even if the workers have not finished, and then the failed nodes
  // are removed. Throws Violation.
  GenerationResult run_generation(sim::WorldOptions world, const std::vector<Kill>& kills,
                                  Instant end);
  // Runs a generation to its end, and another after RebalanceReady. Afterwards every partition is
  // at its home and has all its copies. Throws Violation.
  void run_until_balanced(const sim::WorldOptions& world);
  // Calls run_until_balanced() after set_clocks(0), so the workers make no updates. Then every row
  // must have one owner and the right values, and its backup must be equal to it.
  void check_rows(sim::WorldOptions world);

  // These change the membership of the next generation.
  void join();
  void rejoin(uint32_t number);  // a new process takes the `number` of a node that is gone
  void leave(uint32_t name);     // gracefully: it takes part until it has handed over its rows

  // True if this node's failure would lose rows, because a node with their other copy has gone
  // since all rows last had two copies.
  bool is_needed(uint32_t name) const;
  bool can_join() const { return next_name_ < scenario_.nodes + scenario_.joining_nodes; }
  // Sets the number of steps of each worker in the following generations.
  void set_clocks(uint32_t clocks) { scenario_.clocks = clocks; }

  const Scenario& scenario() const { return scenario_; }
  const std::vector<ClusterNode>& members() const { return members_; }  // by rank
  uint32_t participant_count() const {
    return static_cast<uint32_t>(members_.size() + leavers_.size());
  }
  uint32_t generations() const { return generation_; }
  // The rows that nodes have reported as lost.
  uint64_t rows_lost() const { return rows_lost_; }
  uint64_t reads() const { return reads_; }  // reads of rows that were checked
  // The peak on any node, and the sum over all nodes at the end of the last generation.
  const TableStateMachine::Bookkeeping& peak_bookkeeping() const { return peak_bookkeeping_; }
  const TableStateMachine::Bookkeeping& final_bookkeeping() const { return final_bookkeeping_; }

  // These describe the last generation.
  bool started() const { return progress_.started; }  // whether workers have run
  // Workers ran, but at the end not all partitions were at their homes with all their copies.
  bool cut_short() const { return progress_.started && !(replicated_ && progress_.balanced); }
  // The member's non-empty partitions when the workers started. Rows would be a poor measure of
  // balance, because a third of the sparse keys fall into five partitions.
  uint32_t partitions_owned(uint32_t rank) const;

 private:
  class Worker;
  class Observer;

  // What the cluster's protocol would track in a real job.
  struct Progress {
    bool started = false;          // workers have run
    bool balanced = false;         // they have started with all partitions at their homes
    bool rebalance_asked = false;  // a node has requested a new generation (RebalanceReady)
    uint32_t need_leavers = 0;     // how many nodes still need rows from the leaving ones
  };

  Count& count(uint32_t cell, Key row) { return counts_[cell * scenario_.rows + row.value]; }
  float initial_value(Key row, uint32_t cell) const {
    return initial_values_[row.value * scenario_.cells() + cell];
  }
  // A position is an index into the members, followed by the leaving nodes.
  ClusterNode& participant(uint32_t position);
  uint32_t rank_of(uint32_t name) const;
  Roster roster() const;  // ClusterNode::number of each member, by rank

  void add_participants(sim::World& world);
  // Records who owns each row at the moment when the workers start.
  void note_start();
  // Whether the leaving nodes may exit.
  bool leavers_released() const { return progress_.started && progress_.need_leavers == 0; }
  // Whether every partition has all its copies.
  bool is_replicated() const;
  // Whether nothing is left to copy or hand over in this generation.
  bool is_at_rest() const;
  void note_bookkeeping(const sim::World& world);
  void check_read(uint32_t cell, Key row, const float* values);
  void check_owned_rows();
  void check_backups(const std::vector<std::vector<float>>& rows) const;
  // These two raise Count::may_be_missing.
  void allow_loss_of_updates(uint32_t name);
  void allow_loss_of_rows(const sim::World& world);
  void end_generation(const sim::World& world);

  Scenario scenario_;
  const TableSetup setup_;
  uint32_t generation_ = 0;
  uint32_t next_name_ = 0;
  std::vector<ClusterNode> members_;
  std::vector<ClusterNode> leavers_;
  // These are kept because their tables must outlive their state machines.
  std::vector<ClusterNode> departed_;
  std::vector<TableStateMachine*> machines_;  // of the running generation, by position
  Progress progress_;                         // of the last generation
  std::vector<uint32_t> owners_;              // by row: its owner's rank when the workers started
  bool replicated_ = true;                    // at the end of the last generation
  // The names of each owner and its backup node, since all rows last had all their copies.
  std::vector<std::pair<uint32_t, uint32_t>> backup_pairs_;
  Instant failed_at_;                  // the last failure
  std::vector<Count> counts_;          // by cell and row
  std::vector<float> initial_values_;  // by row and cell
  uint64_t rows_lost_ = 0;
  uint64_t reads_ = 0;
  TableStateMachine::Bookkeeping peak_bookkeeping_;
  TableStateMachine::Bookkeeping final_bookkeeping_;
};

}  // namespace hemiola::survival
