// The connections of one node: those that work, and those that it is still trying to make. A *link*
// is the connection between two nodes of the job. MemberLinks (member_links.h) tracks the links
// that this node has not needed yet.
//
// In a small job all nodes connect to each other before training begins. In a large one (by
// default, above eight nodes; see heartbeat_plan.h), they connect only to the *leader*, the node
// that coordinates the job. The other links are *unopened* until they are needed. Either end opens
// such a link when it has a first message for the other (core/unopened_links.h). All links are
// opened when a node from which a heartbeat or an answer is expected stays silent for three
// heartbeat periods or somewhat longer, or when the leader has failed. The state of all links is
// thus available for deciding which unreachable nodes to remove from the job (roll_call.h).
//
// An attempt that fails is repeated after a pause, which doubles each time, up to 500 ms. This
// class only tracks the attempts and asks the network layer, real or simulated, to *dial*, which
// means to open a connection. Its caller, the state machine that manages the job's set of nodes,
// decides when to give up. Methods put their effects (requests to dial, timers and log messages)
// into the Outbox `out`.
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
  // True if an attempt is under way. The network layer reports a broken or failed connection with a
  // PeerLost event. During an attempt, such an event means that the attempt has failed.
  bool awaits_result(NodeId peer) const;
  // True while an unopened link is being opened. The caller passes `has_listened` to dial() for
  // such links.
  bool is_opening_on_demand(NodeId peer) const {
    return is_dialling(peer) && dials_.at(peer).has_listened;
  }
  std::vector<NodeId> dialled_peers() const;
  // REQUIRES: is_dialling(peer).
  Duration time_dialling(NodeId peer, Instant now) const { return now - dials_.at(peer).since; }

  // Starts to connect to `peer`. `has_listened` says that the peer is known to have listened at
  // `address` before, so that a refused connection shows that its process has ended.
  void dial(NodeId peer, const std::string& address, Instant now, Outbox& out,
            bool has_listened = false);
  void stop_dialling(NodeId peer) { dials_.erase(peer); }
  void on_connected(NodeId peer);
  void on_disconnected(NodeId peer) { connected_.erase(peer); }

  // The two ways to deal with an attempt that has failed. REQUIRES: is_dialling(lost.peer).
  void retry_later(const PeerLost& lost, Instant now, Outbox& out);
  // Returns a description of the failure for the user.
  std::string give_up(const PeerLost& lost, Instant now);

  // Repeats the attempts whose pause is over.
  void retry_due(Instant now, Outbox& out);
  // Returns a failure if an attempt is under way and ClusterOptions::join_timeout has passed since
  // dial(). Otherwise logs a warning, by default after 3 s of waiting and then every 10 s.
  // REQUIRES: is_dialling(peer).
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
