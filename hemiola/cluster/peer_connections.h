// The connections of one node: those that work, and those that it is still trying to make. The
// state of the links that it has not needed yet is in MemberLinks (member_links.h).
//
// In a small job all nodes connect to each other before the work begins. In a large one
// (heartbeat_plan.h) they connect only to the *leader*, the node that coordinates the job. The
// other links are *unopened*, and are opened on demand: by either end when it has a first message
// for the other (core/unopened_links.h), and all at once when some link has missed heartbeats or
// the leader has failed. The decision of who is removed (roll_call.h) thus still rests on the state
// of all links.
//
// An attempt that fails is repeated after a pause, which doubles each time. This class only keeps
// the records and asks the network layer, real or simulated, to *dial*, which means to open a
// connection. The cluster state machine decides when to give up.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "hemiola/cluster/options.h"
#include "hemiola/core/state_machine.h"

namespace hemiola {

class PeerConnections {
 public:
  // `options` must outlive this. When the timer with `retry_tag` fires, call retry_due().
  PeerConnections(const ClusterOptions& options, uint64_t retry_tag)
      : options_(options), retry_tag_(retry_tag) {}

  const std::set<NodeId>& connected() const { return connected_; }
  bool is_connected(NodeId peer) const { return connected_.contains(peer); }
  // True from dial() until the connection works, including the pauses between attempts.
  bool is_dialling(NodeId peer) const { return dials_.contains(peer); }
  bool is_dialling(NodeId peer, const std::string& address) const;
  // True if an attempt is under way, in which case a PeerLost event means that this attempt has
  // failed.
  bool awaits_result(NodeId peer) const;
  // True while an unopened link is being opened. Its peer is dialled with `has_listened`, so a
  // refusal shows that it has ended.
  bool is_opening_on_demand(NodeId peer) const {
    return is_dialling(peer) && dials_.at(peer).has_listened;
  }
  std::vector<NodeId> dialled_peers() const;
  // REQUIRES: is_dialling(peer).
  Duration time_dialling(NodeId peer, Instant now) const { return now - dials_.at(peer).since; }

  // `has_listened` is explained at Outbox::Dial.
  void dial(NodeId peer, const std::string& address, Instant now, Outbox& out,
            bool has_listened = false);
  void stop_dialling(NodeId peer) { dials_.erase(peer); }
  void on_connected(NodeId peer);
  void on_disconnected(NodeId peer) { connected_.erase(peer); }

  // The two ways to deal with an attempt that has failed. REQUIRES: is_dialling(lost.peer).
  void retry_later(const PeerLost& lost, Instant now, Outbox& out);
  // Returns a description of the failure for the user.
  std::string give_up(const PeerLost& lost, Instant now);

  void retry_due(Instant now, Outbox& out);
  // Returns a failure if the current attempt has outlasted ClusterOptions::join_timeout. Otherwise
  // logs a long wait from time to time. REQUIRES: is_dialling(peer).
  std::optional<PeerLost> check_timeout(NodeId peer, Instant now, Outbox& out);

 private:
  struct Dial {
    std::string address;
    Instant since;
    Instant next_attempt;  // if none is in progress
    Duration pause;        // between attempts
    Duration logged_wait;  // how long it had waited when that was last logged
    std::string last_error;
    bool in_progress = true;
    bool has_listened = false;
  };

  const ClusterOptions& options_;
  const uint64_t retry_tag_;
  std::set<NodeId> connected_;
  std::map<NodeId, Dial> dials_;
};

}  // namespace hemiola
