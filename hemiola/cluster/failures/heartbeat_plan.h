// Decides which links carry heartbeats, so that a large job does not need n² of them.
//
// While a job is *on alert*, every node sends heartbeats to every other. A small job always is, and
// a large one only while something is wrong or a membership is being set up.
//
//  - The leader always exchanges heartbeats with all members.
//  - Without an alert, each other node *probes* up to two members per heartbeat, in turn.
//  - A probe may wait behind data, so a missing answer only makes the link *overdue*.
//  - If any link is overdue or has failed, the leader puts the job on alert. A node whose link to
//    the leader is in that state goes on alert by itself.
//  - If some link is *in doubt* (overdue, failed or being opened) at two of the leader's heartbeats
//    in a row, the nodes also open the links that they have not needed yet.
//
// Silence thus counts as a failure only while both ends send heartbeats. A silent link between two
// healthy nodes is noticed later than in a small job, by default by up to 1 s per 16 members.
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
