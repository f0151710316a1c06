// The options of one node's cluster state machine (state_machine.h), which joins the job, detects
// failed nodes and hands out work.
#pragma once

#include <cstdint>
#include <string>

#include "hemiola/core/text/settings.h"
#include "hemiola/core/types.h"

namespace hemiola {

// What to do about a connected but silent peer: wait and log it, end the job, or drop the peer.
enum class OnSilence : uint8_t { wait, end, remove };

// Where the membership (the list of the job's nodes) is stored; it changes only by
// compare-and-swap. With `leader` it is in the leader, the first node of the list, whose failure
// then ends the job. With `store` it is in a membership store outside of the nodes (etcd, a shared
// folder, or a service of Hemiola's own launcher).
enum class MembershipStorage : uint8_t { leader, store };

// Deliberate defects, which tests enable to show that their checks would detect them. Blocks are
// the parts of the training data that workers are assigned, and a link is a connection between two
// nodes. A *large* job has more nodes than ClusterOptions::max_nodes_always_alert, whose comment
// also explains "on alert".
enum class ClusterSabotage : uint8_t {
  none,
  reassigns_finished_blocks,  // after a membership change
  successor_ignores_blocks,   // the next leader in line ignores reports of finished blocks
  leaves_at_once,             // a leaving node does not hand over the model parameters it stores
  // A new leader drops the requests to join or leave that came before it knew that it leads.
  drops_early_requests,
  ignores_quorum,  // any side of a network partition removes the others, however small it is
  // The leader ends a pass over the data while reports of finished blocks are still in flight.
  closes_pass_early,
  never_opens_all,  // a large job chooses whom to remove without testing its unopened links
  never_probes,     // a large job that is not on alert tests only links to the leader
  never_alerts      // the leader of a large job never puts it on alert
};

struct TimeLimit {
  double seconds = 0;        // 0: none
  std::string name() const;  // in the form that parse_time_limit() reads
};
// Reads a text such as "none", "30 s", "10 min" or "8 h". Otherwise it throws an Error that lists
// these forms.
TimeLimit parse_time_limit(std::string_view text);

struct ClusterOptions {
  NodeId self{0};
  uint32_t nodes = 1;      // how many the job has at its start
  uint32_t max_nodes = 0;  // NodeIds are below this; 0: below `nodes`
  uint32_t workers = 1;    // on this node
  // The memory that this node may use. With 0 it is that of the machine or of its cgroup, divided
  // by the number of nodes if they all run on this machine.
  double memory_mb = 0;
  std::string address;     // where the peers of this node reach it
  std::string rendezvous;  // the address at which node 0 listens

  // Two nodes work together only if they have the same summary. It has one setting "key = value"
  // per line, so that an error message can name what differs.
  std::string job_summary;

  // A nonzero number, such as the process id, that distinguishes processes with the same NodeId.
  uint64_t instance = 1;

  Duration join_timeout = seconds(60);     // how long to wait for nodes to join, and to get ready
  Duration heartbeat = milliseconds(250);  // the time between two heartbeats
  // A job is *on alert* while every node sends heartbeats to every other. It always is if it has at
  // most this many nodes or does not survive failures. Otherwise most links are opened on demand
  // (peer_connections.h), and the job is on alert only while its membership changes or something is
  // wrong, such as a failed link or an unanswered probe (ping). At other times each node exchanges
  // heartbeats with the leader, and probes other nodes in turn, up to two per heartbeat
  // (heartbeat_plan.h).
  uint32_t max_nodes_always_alert = 8;
  Duration silence_warn = seconds(3);     // a peer's silence is logged when it is this long
  Duration silence_repeat = seconds(10);  // the interval at which it is logged again
  // If the job survives failures, the runtime replaces this with OnSilence::remove.
  OnSilence on_silence = OnSilence::wait;
  // Under OnSilence::end, the job ends after a silence of this length. Under OnSilence::remove, the
  // peer is removed then, or sooner if the silence has lasted 2 s and also four times the longest
  // gap between its heartbeats (a maximum that decays by 2 % with each heartbeat).
  Duration silence_limit = seconds(30);
  // For how long a healthy node may be too busy to send heartbeats, for example in a loop over all
  // parameters of a large model. This time is subtracted from a silence before the limits above
  // apply.
  Duration busy_allowance{};

  // The job survives the failure of nodes, and new nodes may join.
  bool survives_failures = false;
  uint32_t min_nodes = 1;  // the fewest nodes with which the job continues
  // The job continues even if a failure has reset some parameters to their initial values.
  bool allow_row_reset = false;
  // The job promises to count each update once, so it cannot continue with parameters (rows of its
  // tables) that may have lost updates, even if they were restored from a checkpoint.
  // `allow_row_reset` overrides this.
  bool needs_every_update = false;
  MembershipStorage membership_storage = MembershipStorage::leader;
  // How long a job that cannot continue waits for the membership store, for a quorum (half of the
  // nodes that may still be running) to be reachable, or for space on a disk.
  Duration patience = seconds(600);
  TimeLimit time_limit;  // the job saves its progress and ends this long after it began or resumed
  // If it is unclear whether a node or only a link has failed, no node is removed until no link has
  // failed or recovered for this long.
  Duration link_recovery_timeout = seconds(1);
  Duration connect_timeout = seconds(10);  // how long the first connection to a peer may take
  // How many of this node's other state machines, such as that of the parameter server, hold
  // parameters of the model. Before work starts, each must report that workers can use its
  // parameters.
  uint32_t state_machines = 0;
  // The node is still loading its training data when it starts, and tells the state machine when it
  // has finished (with the event Prepared of core/state_machine.h).
  bool loads_data_first = false;

  // Identifies this execution of the job. If this node creates the first membership, it stores the
  // identifier there.
  std::string run;

  Duration end_wait = seconds(1);  // how long nodes wait for each other when the job ends
  // A worker or node that waits for others longer than this logs what it is waiting for.
  Duration log_wait = seconds(10);

  ClusterSabotage sabotage = ClusterSabotage::none;
};

inline uint32_t max_nodes(const ClusterOptions& o) {
  return o.max_nodes > 0 ? o.max_nodes : o.nodes;
}

// Registers in `s` those options that the user can set. They are settings of the section [cluster]
// of a job's configuration file, except for `time_limit`, which is train.time.
void declare(Settings& s, ClusterOptions& o);

// Throws Error when the settings make no sense.
void validate(const ClusterOptions& options);

}  // namespace hemiola
