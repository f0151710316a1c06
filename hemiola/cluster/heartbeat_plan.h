// Decides which links (connections between two nodes) carry heartbeats, so that a large job with n
// nodes does not need n² of them. The job's current nodes are its *members*, and their ordered list
// is the *membership*.
//
// In a small job every node sends heartbeats to every other. In a large one (see is_large()), the
// nodes do so only while something is wrong, or while a new membership is being set up. The job is
// then *on alert*, and otherwise *calm*:
//
//  - The leader, the node that coordinates the job, always exchanges heartbeats with all members.
//    So it notices any node that stops, and all members notice if the leader stops.
//  - In a calm job each other node *probes* up to two members with each heartbeat, in turn: it asks
//    them for an answer. So every open link is tested in both directions from time to time.
//  - An unanswered probe does not count as a failure, as it may wait behind data on a slow link.
//    After at least three heartbeat periods, the node only reports the link to the leader as
//    *overdue*.
//  - If any link is overdue or has failed, the leader's heartbeats put the job on alert. A node
//    whose link to the leader is overdue or has failed goes on alert by itself.
//  - In a large job, two nodes other than the leader connect only when they need to. A link is *in
//    doubt* while a node reports it as overdue, failed, or still being opened. If some link is in
//    doubt at two of the leader's heartbeats in a row, the nodes also open the links that they have
//    not needed yet (peer_connections.h).
//
// A node therefore takes silence on a link for a failure only while both its ends send heartbeats
// on it, and the decision to remove a node (roll_call.h) uses the same reports of failed links as
// in a small job. What differs is the delay until a silent link between two healthy nodes is
// noticed: it is longer by up to the time in which every link is probed once, which at the default
// heartbeat period is one second per 16 members.
#pragma once

#include <algorithm>
#include <optional>
#include <vector>

#include "hemiola/cluster/options.h"
#include "hemiola/core/membership.h"

namespace hemiola {

class HeartbeatPlan {
 public:
  // `options` must outlive this.
  explicit HeartbeatPlan(const ClusterOptions& options) : options_(options) {}

  // Whether a job with this membership is large, and so can be calm. Membership::participants()
  // counts the members and the nodes that are in the process of leaving the job. A job that is not
  // configured to survive failures of nodes is always on alert.
  bool is_large(const Membership& membership) const {
    return options_.survives_failures &&
           membership.participants() > options_.max_nodes_always_alert;
  }

  // On the leader: some link is overdue or has failed. The alert continues after the last such
  // call, because a node that has just begun to expect heartbeats on a link needs at least three
  // heartbeat periods to find the link overdue.
  void note_trouble(Instant now) {
    alert_until_ = now + Duration{kHeartbeatsOfAlert * options_.heartbeat.ns};
  }
  void end_alert() {
    alert_until_.reset();
    beats_in_doubt_ = 0;
  }
  // On the leader, once in each heartbeat period.
  void note_doubt(bool any_link_in_doubt) {
    beats_in_doubt_ = any_link_in_doubt ? beats_in_doubt_ + 1 : 0;
  }
  // A doubt that lasts only for a moment does not justify n² connections.
  bool leader_opens_all_links() const { return beats_in_doubt_ > 1; }
  bool leader_calls_alert(Instant now) const { return alert_until_ && now < *alert_until_; }

  // The members to probe now. An answer tests both directions, so each node probes only half of the
  // members: those that follow it in the membership, wrapping around at the end. The leader is not
  // probed.
  std::vector<NodeId> next_probes(const Membership& membership) {
    const size_t own = *membership.position_of(options_.self), half = membership.participants() / 2;
    std::vector<NodeId> probes;
    for (size_t i = 0; i < std::min(kProbes, half); ++i) {
      const size_t position = (own + 1 + probes_so_far_++ % half) % membership.participants();
      if (position != 0) probes.push_back(membership.participant(position).node);
    }
    return probes;
  }

 private:
  static constexpr size_t kProbes = 2;  // with each heartbeat
  // How many heartbeat periods the alert lasts after the last trouble.
  static constexpr int64_t kHeartbeatsOfAlert = 6;

  const ClusterOptions& options_;
  std::optional<Instant> alert_until_;
  size_t beats_in_doubt_ = 0;  // in a row
  size_t probes_so_far_ = 0;
};

}  // namespace hemiola
