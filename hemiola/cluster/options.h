// The settings of one node's cluster machine, with the defaults in place.
#pragma once

#include <cstdint>
#include <string>

#include "hemiola/core/text/settings.h"
#include "hemiola/core/types.h"

namespace hemiola {

// What to do about a connected but silent peer: wait and log it, end the job, or drop the peer.
enum class OnSilence : uint8_t { wait, end, remove };

// Who keeps the view, so that it changes only by compare-and-swap: the leader, whose loss then ends
// the job, or a membership store outside of the nodes (the launcher's service, etcd).
enum class MembershipStorage : uint8_t { leader, store };

// Deliberate defects, so that tests can show that they notice them.
enum class ClusterSabotage : uint8_t {
  none,
  assigns_again,        // after a change of the view the leader deals finished blocks again
  deputy_forgets,       // the next in line does not keep what it is told
  leaves_at_once,       // a leaving node hands nothing over
  deaf_until_it_leads,  // a new leader forgets what was asked before it knew that it leads
  ignores_quorum        // any side of a partition removes the others, however small it is
};

struct TimeLimit {
  double seconds = 0;  // 0: none
  std::string name() const;
};
// "none", "30 s", "10 min", "8 h". Throws Error that lists these.
TimeLimit parse_time_limit(std::string_view text);

struct ClusterOptions {
  NodeId self{0};
  uint32_t nodes = 1;       // at the start
  uint32_t most_nodes = 0;  // NodeIds are below this; 0: below `nodes`
  uint32_t workers = 1;     // on this node
  std::string address;      // where the peers of this node reach it
  std::string rendezvous;   // where node 0 listens

  // Nodes work together only if both agree. The summary has one "key = value" a line, so that a
  // refusal can name what differs; the hash covers the rest.
  uint64_t job_hash = 0;
  std::string job_summary;

  // Tells processes that claim the same rank apart, e.g. the process id. Not 0.
  uint64_t instance = 1;

  Duration join_timeout = seconds(60);
  Duration heartbeat = milliseconds(250);
  Duration silence_warn = seconds(3);     // log a peer's silence after this,
  Duration silence_repeat = seconds(10);  // and log it again after this
  OnSilence on_silence = OnSilence::wait;
  Duration silence_limit = seconds(30);  // for OnSilence::end; the most for OnSilence::remove

  // The job survives lost nodes, and others may join.
  bool goes_on = false;
  uint32_t min_nodes = 1;
  bool allow_row_reset = false;  // the job also continues if rows got their initial values again
  MembershipStorage keeper = MembershipStorage::leader;
  // How long a job that cannot go on waits: for the membership store, for half of its members, or
  // for room on a disk.
  Duration patience = seconds(600);
  TimeLimit time_limit;  // the job ends in order so long after it began or resumed to work
  Duration link_patience = seconds(1);  // for a failed link to work again, if both its ends live
  Duration connect_patience = seconds(10);  // to make the first link to a member
  uint32_t state_machines = 0;              // of this node that tell StateReady
  bool reads = false;                       // its data, at first: Prepared will come

  std::string run;  // View::run, if this node makes the first view

  Duration end_wait = seconds(1);   // how long nodes wait for each other when the job ends
  Duration say_wait = seconds(10);  // a worker that waits longer logs for whom

  ClusterSabotage sabotage = ClusterSabotage::none;
};

inline uint32_t most_nodes(const ClusterOptions& o) {
  return o.most_nodes > 0 ? o.most_nodes : o.nodes;
}

// [cluster] of a job, but for how its nodes reach each other.
void declare(Settings& s, ClusterOptions& o);

// Throws Error when the settings make no sense.
void validate(const ClusterOptions& options);

}  // namespace hemiola
