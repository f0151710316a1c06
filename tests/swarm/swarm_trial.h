// A trial of the swarm (swarm.h): a job and its faults, drawn from a seed.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/average/replicas/options.h"
#include "hemiola/cluster/options.h"
#include "hemiola/sim/faults.h"
#include "hemiola/table/options/options.h"
#include "job/job.h"
#include "tests/swarm/link_cuts.h"

namespace hemiola::swarm {

struct Trial {
  uint64_t seed = 1;
  // "mf", "linear", "counts" (swarm_count.h) or "regression" (swarm_copying.h).
  std::string model = "mf";
  // Whether the job uses the copying level of the API. The model "regression" requires it, "counts"
  // allows it, and the others do not support it.
  bool copying = false;
  std::string scheme = "bsp";
  std::string placement = "static";
  std::string topology;  // empty: the scheme's default
  std::string compress = "none";
  uint32_t copies = 1;      // the replication factor: 2 gives each row a backup
  bool tiny_cache = false;  // a node caches only two rows of other nodes
  bool sparse = false;      // only at the copying level
  uint32_t nodes = 3;
  // Makes a job of three or more nodes send heartbeats like a large one
  // (cluster/failures/heartbeat_plan.h).
  bool large_job_heartbeats = false;
  // Further nodes that join later. Each is started by an entry of the kind `restart` in `faults`.
  uint32_t joining_nodes = 0;
  uint32_t workers = 1;  // on each node
  uint32_t epochs = 3;
  // A node is only killed while another one has the model and the progress log.
  std::vector<sim::Fault> faults;
  std::optional<sim::Partition> partition;  // a network partition, in addition to `faults`
  // The number of further faults that happen while the membership changes.
  uint32_t faults_during_changes = 0;
  // Only in a counting trial; see has_large_tables().
  uint32_t kills_during_migration = 0;
  // At this time all nodes are killed and restarted. Later the membership store loses its data, so
  // that the job can start from the beginning.
  std::optional<Instant> all_fail_at;
  std::vector<uint64_t> machines;  // by node; empty: all are on one
  // Only in a counting trial. Machine 0 fails at this time, or as soon afterwards as the job has
  // another machine and all its backups. Its nodes are killed within `machine_fails_within`.
  std::optional<Instant> machine_fails_at;
  Duration machine_fails_within;
  uint32_t throwing_node = 0;  // its workers throw an exception
  uint64_t throwing_step = 0;  // in this training step; 0: never
  // A node that was killed, was removed from the job or has left is restarted after a random delay
  // of one to two times this. With 0 it is never restarted.
  Duration restart_delay = seconds(1);
  Duration time_to_finish = seconds(90);  // after the last fault the job must end within this time
  ClusterSabotage sabotage = ClusterSabotage::none;
  bool store_accepts_all = false;  // a deliberate defect: the membership store accepts every change
  // A deliberate defect: the table is not declared as exact, although has_exactly_once_table() is
  // true.
  bool omits_exactly_once = false;
  bool hides_machines = false;  // a deliberate defect: all nodes claim to be on one machine
  bool verbose = false;         // prints the nodes' log to standard output
  bool traced = false;          // prints each simulator event to standard error

  void remove_faults();
  // Also sets the model "regression" unless the trial is counting. Does nothing under "rotate".
  void use_copying_level();
  void rotate();  // sets the placement "rotate", the model "mf" and compatible settings

  // Whether the size threshold is lowered, so that rows migrate while training continues.
  bool has_large_tables() const { return seed % 2 == 1; }
  bool has_many_nodes() const { return nodes > 16; }
  // The factor on the amount of data, which makes a job of many nodes last as long as a small one.
  uint32_t scale() const { return has_many_nodes() ? nodes / 4 : 1; }
  bool is_counting() const { return model == "counts"; }
  bool has_exactly_once_table() const { return copying && is_counting() && placement == "static"; }
  bool averages() const;
};

// Does not affect the seed's other random choices.
void draw_api_level(Trial& trial);
// One seed in five gives a counting trial. If `nodes` is 0, it has 2 to 5 nodes.
Trial random_trial(uint64_t seed, uint32_t nodes = 0);
// A counting trial with two copies of each row. Nodes fail or are asked to leave at random
// times, but never before the workers have started again after the previous membership change.
Trial counting_trial(uint64_t seed, uint32_t nodes = 0);
// A counting trial with two copies of each row, whose only fault is a partition of the network.
Trial partition_trial(uint64_t seed, uint32_t nodes = 0);
// A counting trial on machines of unequal sizes, some of whose nodes join later. Its only fault is
// the loss of a machine.
Trial machine_trial(uint64_t seed);
std::string to_string(const Trial& trial);
Job job_of(const Trial& trial);

}  // namespace hemiola::swarm
