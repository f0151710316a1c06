// The status that nodes share in their heartbeats.
#pragma once

#include <map>
#include <utility>

#include "hemiola/cluster/messages.h"
#include "hemiola/cluster/options.h"

namespace hemiola {

class NodeStatus {
 public:
  // `options` must outlive this object.
  explicit NodeStatus(const ClusterOptions& options) : options_(options) {}

  void set_activities(NodeId node, Activities activities) { activities_[node] = activities; }
  Activities activities_of(NodeId node) const {
    return activities_.contains(node) ? activities_.at(node) : 0;
  }
  Activities activities_in(const Membership& membership) const {
    if (membership.rank_of(options_.self) != 0u) return leader_status_.activities;
    Activities all = 0;
    for (const Member& member : membership.members) all |= activities_of(member.node);
    return all;
  }

  const Heartbeat& leader_status() const { return leader_status_; }
  void set_leader_status(Heartbeat status, Instant now) {
    leader_status_ = std::move(status);
    leader_status_time_ = now;
  }
  // How long the job has run, extrapolated from the leader's status; zero if that is not known.
  Duration elapsed(Instant now) const {
    if (leader_status_.elapsed == Duration{}) return {};
    return leader_status_.elapsed + (now - leader_status_time_);
  }

  uint64_t next_heartbeat_number() const { return heartbeats_ + 1; }
  // The caller fills in the fields that are cleared here.
  Heartbeat next_heartbeat(bool with_leader_status) {
    Heartbeat heartbeat = with_leader_status ? leader_status_ : Heartbeat{};
    heartbeat.links.clear();
    heartbeat.roll_call = heartbeat.alert = heartbeat.opens_all_links = false;
    heartbeat.answers = 0;
    heartbeat.number = ++heartbeats_;
    heartbeat.instance = options_.instance;
    return heartbeat;
  }

 private:
  const ClusterOptions& options_;
  std::map<NodeId, Activities> activities_;
  Heartbeat leader_status_;
  Instant leader_status_time_;
  uint64_t heartbeats_ = 0;  // how many this node has made
};

}  // namespace hemiola
