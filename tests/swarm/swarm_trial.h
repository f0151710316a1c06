// The *swarm* is a test that simulates many random training jobs under random faults. A Trial is
// one such job with its faults, drawn from a seed. A *counting* trial does not learn: its workers
// add 1 to elements of the model, so that lost or repeated updates can be detected (swarm_count.h).
// A model consists of *tables*, which are matrices of parameters whose rows may be distributed over
// the nodes. The *membership* is the job's current set of nodes.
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
  // "mf" (matrix factorisation) or "linear", which are built-in models, "counts" for a counting
  // trial, or "regression", a sparse linear regression that is written against the public API.
  std::string model = "mf";
  // Whether the job uses the *copying level* of the API (Table::pull() and push(), which copy rows
  // and updates) instead of pointers to the rows. The model "regression" requires it, "counts"
  // allows it, and the other models do not support it.
  bool copying = false;
  std::string scheme = "bsp";  // how workers synchronise; "bsp" is bulk synchronous parallel
  // How rows are cached and moved between nodes. Under "static" rows do not move.
  std::string placement = "static";
  std::string topology;           // who averages with whom; empty: the scheme's default
  std::string compress = "none";  // how the values that nodes exchange are compressed
  uint32_t copies = 1;            // the replication factor: 2 gives each row a backup
  bool tiny_cache = false;        // a node caches only two rows of other nodes
  bool sparse = false;  // at the copying level: rows are created on demand, for any 64-bit key
  uint32_t nodes = 3;
  // Makes a job of three or more nodes send heartbeats as a job of more than eight nodes does:
  // normally only to and from the leader, the node that coordinates the job
  // (cluster/heartbeat_plan.h).
  bool large_job_heartbeats = false;
  // Further nodes that join later. Each is started by an entry of the kind `restart` in `faults`.
  uint32_t joining_nodes = 0;
  uint32_t workers = 1;  // on each node
  uint32_t epochs = 3;
  // The faults to inject. A node is only killed while another one has the job's *state*, which is
  // the model and the record of finished work.
  std::vector<sim::Fault> faults;
  std::optional<sim::Partition> partition;  // a network partition, in addition to `faults`
  // Number of further faults (killed or suspended nodes, broken connections) that happen while the
  // membership changes, when the protocols are most vulnerable.
  uint32_t faults_during_changes = 0;
  // In a counting trial: how many nodes are killed while rows are being copied between nodes in the
  // background (see has_large_tables()).
  uint32_t kills_during_migration = 0;
  // At this time all nodes are killed in quick succession and restarted, so no process has the
  // job's state. Later the membership store (the service that holds the membership) loses its data,
  // and with it the old membership, so that the job can start from the beginning.
  std::optional<Instant> all_fail_at;
  uint32_t throwing_node = 0;  // its workers throw an exception
  uint64_t throwing_step = 0;  // in this training step; 0: never
  // A node that was killed, was removed from the job or has left is restarted after a random delay
  // of one to two times this. With 0 it is never restarted.
  Duration restart_delay = seconds(1);
  Duration time_to_finish = seconds(90);  // after the last fault the job must end within this time
  // A deliberate defect in the protocol that manages the membership. Such defects show that the
  // test detects errors.
  ClusterSabotage sabotage = ClusterSabotage::none;
  bool store_accepts_all = false;  // a deliberate defect: the membership store accepts every change
  // An *exact* table applies each push (update) only once, even if work is repeated after a
  // failure. This flag is a deliberate defect: the table of a counting trial is not declared as
  // exact, although has_exact_table() is true.
  bool omits_exact = false;
  bool verbose = false;  // prints the nodes' log to standard output
  bool traced = false;   // prints each simulator event to standard error

  // Removes all faults.
  void remove_faults();
  // Sets `copying`, and sets the model "regression" in a trial that is not counting. Does nothing
  // if the placement is "rotate", under which whole groups of rows travel from node to node.
  void use_copying_level();
  void rotate();  // sets the placement "rotate", the model "mf" and compatible settings

  // The rows of a large table are copied between nodes in the background while training continues.
  // Returns whether this trial lowers the size threshold so that its tables count as large.
  bool has_large_tables() const { return seed % 2 == 1; }
  bool has_many_nodes() const { return nodes > 16; }
  // The factor on the amount of data, which makes a job of many nodes last as long as a small one.
  uint32_t scale() const { return has_many_nodes() ? nodes / 4 : 1; }
  bool is_counting() const { return model == "counts"; }
  bool has_exact_table() const { return copying && is_counting() && placement == "static"; }
  bool averages() const;  // whether workers average their own models and share no tables
};

// Decides at random whether the trial uses the copying level, without affecting what the seed gives
// for the trial's other random choices.
void draw_api_level(Trial& trial);
// Draws a trial with a random model, scheme and faults. For one seed in five it is a counting
// trial, whose model is "counts". It has `nodes` nodes, or 2 to 5 if `nodes` is 0.
Trial random_trial(uint64_t seed, uint32_t nodes = 0);
// A counting trial with two copies of each row. Nodes fail or are asked to leave at random
// times, but never before the workers have started again after the previous membership change.
Trial counting_trial(uint64_t seed, uint32_t nodes = 0);
// A counting trial with two copies of each row, whose only fault is a partition of the network.
Trial partition_trial(uint64_t seed, uint32_t nodes = 0);
std::string to_string(const Trial& trial);
// The settings of the trial's training job.
Job job_of(const Trial& trial);

}  // namespace hemiola::swarm
