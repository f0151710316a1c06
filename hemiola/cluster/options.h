// The options of one node's cluster state machine.
#pragma once

#include <cstdint>
#include <string>

#include "hemiola/core/membership.h"
#include "hemiola/core/types.h"
#include "hemiola/unstable/core/text/settings.h"

namespace hemiola {

// What to do about a connected but silent peer: wait and log it, end the job, or drop the peer.
enum class OnSilence : uint8_t { wait, end, remove };

// Negative controls.
enum class ClusterSabotage : uint8_t {
  none,
  reassigns_finished_blocks,  // after a membership change
  successor_ignores_blocks,   // the next leader in line ignores reports of finished blocks
  leaves_at_once,             // a leaving node does not hand over the model parameters it stores
  // A new leader drops the requests to join or leave that came before it knew that it leads.
  drops_early_requests,
  ignores_quorum,  // any side of a network partition removes the others, however small it is
  // The leader ends a pass while reports of finished blocks are still in flight.
  closes_pass_early,
  never_opens_all,       // a large job chooses whom to remove without testing its unopened links
  never_probes,          // a large job that is not on alert tests only links to the leader
  never_alerts,          // the leader of a large job never puts it on alert
  always_admits_again,   // whatever a node has cost
  never_admits_again,    // a node that has once been lost
  begins_only_with_all,  // of the nodes that have been started
  begins_at_once,        // when enough nodes are ready
  hides_lost_store,      // a node does not tell its workers that it is cut off
  hides_hung_disk        // or that its disk hangs
};

struct TimeLimit {
  double seconds = 0;        // 0: none
  std::string name() const;  // in the form that parse_time_limit() reads
};
// Reads a text such as "none", "30 s", "10 min" or "8 h", or throws Error.
TimeLimit parse_time_limit(std::string_view text);

// Real machines are often silent for a few seconds, and then continue.
inline constexpr Duration kShortestReplacementTime = seconds(5);
// Unless all others stand still meanwhile, and lose nothing with it.
inline constexpr Duration kSilenceInExactSteps = seconds(3);

struct ClusterOptions {
  NodeId self{0};
  uint32_t nodes = 1;      // how many the job has at its start
  uint32_t max_nodes = 0;  // NodeIds are below this; 0: below `nodes`
  uint32_t workers = 1;    // on this node
  // The memory that this node may use. With 0 it is that of the machine or of its cgroup, divided
  // by the number of nodes if they all run on this machine.
  double memory_mb = 0;
  std::string address;     // where the peers of this node reach it
  std::string rendezvous;  // of node 0, which is the founder unless the store names another
  FailureDomain domain;
  bool is_launchers = false;  // see Member

  // Two nodes work together only if they have the same summary. It has one setting "key = value"
  // per line, so that an error message can name what differs.
  std::string job_summary;

  // A nonzero number, such as the process id, that distinguishes processes with the same NodeId.
  uint64_t instance = 1;

  Duration join_timeout = seconds(60);     // how long to wait for nodes to join, and to get ready
  Duration heartbeat = milliseconds(250);  // the time between two heartbeats
  // A job with more nodes that survives failures is *large*: it sends fewer heartbeats
  // (heartbeat_plan.h) and opens most links on demand (peer_connections.h).
  uint32_t max_nodes_always_alert = 8;
  Duration silence_warn = seconds(3);  // a peer's silence is logged when it is this long
  // If the job survives failures, the runtime replaces this with OnSilence::remove.
  OnSilence on_silence = OnSilence::wait;
  // See judge_silence() in failure_detector.h.
  Duration silence_limit = seconds(30);
  // About how long it takes to replace a node, and so how long waiting for a silent one pays.
  Duration replacement_time = seconds(2);
  Duration hang_limit = seconds(1800);  // the longest that a program may hold up the others
  // For how long a healthy node may be too busy to send heartbeats, for example in a loop over a
  // large model. It extends the limits above.
  Duration busy_allowance{};

  // The job survives the failure of nodes, and new nodes may join. That takes a membership store.
  // Otherwise node 0 sends the only membership to the others.
  bool survives_failures = false;
  uint32_t min_nodes = 1;  // the fewest nodes with which the job continues
  // The job continues even if a failure has reset some parameters to their initial values.
  bool allow_row_reset = false;
  // The job ends if rows may have lost updates, even if they were restored from a checkpoint.
  // `allow_row_reset` overrides this.
  bool needs_every_update = false;
  // Machines that do not help wait as standbys (standbys/standbys.h), unless `admits_all` is set.
  // The node sets `has_steps` if it will report exact or local steps.
  bool has_steps = false, admits_all = false;
  // A node with other fingerprints or results only causes a warning.
  bool warns_of_mismatch = false;
  // The first nodes compare their code with the checkpoint's, because the leader's may be wrong
  // too.
  bool restarts_from_checkpoint = false;
  // Nodes join a running job only through the call AdmitNodes.
  bool admits_on_request = false;
  // How long a blocked job waits for the membership store, for a quorum, or for space on a disk.
  Duration patience = seconds(600);
  TimeLimit time_limit;  // the job saves its progress and ends this long after it began or resumed
  // If it is unclear whether a node or only a link has failed, no node is removed until no link has
  // failed or recovered for this long.
  Duration link_recovery_timeout = seconds(1);
  Duration connect_timeout = seconds(10);  // how long the first connection to a peer may take
  // How many of this node's other state machines hold parameters. Each must report that it is ready
  // before work starts.
  uint32_t state_machines = 0;
  // The node starts while it is still loading its data, and the event Prepared follows.
  bool loads_data_first = false;
  Duration age_of_process{};  // at the first event

  // Identifies the run. The node that creates the first membership stores it there.
  std::string run;

  Duration end_wait = seconds(1);  // how long nodes wait for each other when the job ends
  // A worker or node that waits for others longer than this logs what it is waiting for.
  Duration log_wait = seconds(10);

  ClusterSabotage sabotage = ClusterSabotage::none;
};

inline uint32_t max_nodes(const ClusterOptions& o) {
  return o.max_nodes > 0 ? o.max_nodes : o.nodes;
}

// Declares the settings of [cluster], and `time_limit` as train.time.
void declare(Settings& s, ClusterOptions& o);

// Throws Error when the settings make no sense.
void validate(const ClusterOptions& options);

}  // namespace hemiola
