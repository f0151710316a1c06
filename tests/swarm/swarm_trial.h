// One job of the swarm and what will happen to it, drawn from a seed.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/average/replicas/options.h"
#include "hemiola/cluster/options.h"
#include "hemiola/sim/faults.h"
#include "hemiola/sim/partition.h"
#include "hemiola/table/options/options.h"
#include "job/job.h"

namespace hemiola::swarm {

struct Trial {
  uint64_t seed = 1;
  std::string model = "mf";  // or "linear", "counts" (swarm_count.h), "regression"
  bool copying = false;      // the level of the API; only for "counts", and always for "regression"
  std::string scheme = "bsp";
  std::string placement = "static";  // for tables
  std::string topology;              // for averages; empty: depends on the scheme
  std::string compress = "none";
  uint32_t copies = 1;
  bool tiny_cache = false;  // a node caches only two rows of other nodes
  bool sparse = false;      // at the copying level: the tables are sparse, with 64-bit ids as keys
  uint32_t nodes = 3;
  uint32_t newcomers = 0;  // nodes that join later, by a restart among the faults
  uint32_t workers = 1;    // on each node
  uint32_t epochs = 3;
  // A node is only killed while another one has the job's state.
  std::vector<sim::Fault> faults;
  std::optional<sim::Partition> partition;  // happens in addition to `faults`
  // Number of further faults (kills, freezes, lost links) that happen while the membership changes,
  // when most is in motion.
  uint32_t ambushes = 0;
  uint32_t kills_in_moves = 0;  // of a counting job: while rows move behind the training
  // At this time all nodes die within a moment, and return. Later the membership store forgets the
  // membership of the dead, and the job starts again.
  std::optional<Instant> all_die;
  uint32_t throwing_node = 0;        // its workers throw an exception
  uint64_t throwing_step = 0;        // in this step; 0: never
  Duration back_after = seconds(1);  // until a lost node returns, or up to twice this; 0: never
  Duration patience = seconds(90);   // after the last fault the job must end within this time
  ClusterSabotage sabotage = ClusterSabotage::none;
  bool store_accepts_all = false;  // a deliberate defect: the membership store accepts every change
  bool omits_exact = false;  // a deliberate defect: the exact table is declared as a plain one
  bool aloud = false;        // prints the nodes' log to standard output
  bool traced = false;       // prints each event to standard error

  // Removes all faults.
  void be_calm();
  // Runs a program of the copying level, unless the trial rotates.
  void use_copying_level();
  void rotate();  // has the placement of that name

  // Its tables count as large, so their partitions are copied behind the training.
  bool large() const { return seed % 2 == 1; }
  bool counts() const { return model == "counts"; }
  bool has_exact_table() const { return copying && counts() && placement == "static"; }
  bool averages() const;  // its scheme uses replicas, not tables
};

// Moves some trials to the copying level, and changes none of their other choices.
void draw_level(Trial& trial);
// One in five trials counts.
Trial random_trial(uint64_t seed);
// A counting trial with two copies of each row. Nodes die one after the other, each when the job
// trains again.
Trial counting_trial(uint64_t seed);
// A counting trial with two copies of each row, whose only fault is a partition of the network.
Trial partition_trial(uint64_t seed);
std::string to_string(const Trial& trial);
Job job_of(const Trial& trial);

}  // namespace hemiola::swarm
