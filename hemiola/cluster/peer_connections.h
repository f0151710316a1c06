// The connections of one node: those that work, and those that it is still dialling.
//
// In a small job all nodes connect before training begins. In a large one they connect only to the
// leader, and either end opens another link at its first message (core/unopened_links.h). All links
// are opened when one stays in doubt (heartbeat_plan.h) or the leader fails, for the roll call.
//
// A failed attempt is repeated after a pause that doubles up to 500 ms. The caller decides when to
// give up.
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
  // True if an attempt is under way, so that a PeerLost event means that it has failed.
  bool awaits_result(NodeId peer) const;
  // The caller passes `has_listened` to dial() for the links that it opens on demand.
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
  // dial(). Otherwise logs the wait once, by default after 3 s.
  // REQUIRES: is_dialling(peer).
  std::optional<PeerLost> check_timeout(NodeId peer, Level level, Instant now, Outbox& out);

 private:
  struct Dial {
    std::string address;
    Instant since;
    Instant next_attempt;  // if none is in progress
    Duration pause;        // between attempts
    bool is_logged = false;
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
