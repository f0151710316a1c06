// Keeps the messages for peers to which no link has been opened yet.
//
// A large job does not connect all pairs of its nodes before it begins. A link is opened when there
// is a first message for it, and the protocols do not notice that: their messages wait here, in
// order, while the cluster state machine connects to the peer. cluster/peer_connections.h says
// which links are opened on demand.
//
// A message that still waits when the membership (the list of the job's nodes) changes is dropped.
// Either it is valid only under the old membership, or its protocol resends it on the event PeerUp.
#pragma once

#include <cstddef>
#include <map>
#include <vector>

#include "hemiola/core/state_machine.h"

namespace hemiola {

class UnopenedLinks {
 public:
  // A new membership begins, in which these peers have no link yet.
  void reset(const std::vector<NodeId>& peers);

  // Takes the messages for such peers out of `sends`, from index `first` on. Returns the peers for
  // which nothing was waiting before, whose links must now be opened.
  [[nodiscard]] std::vector<NodeId> hold_back(std::vector<Outbox::Send>& sends, size_t first);
  // The link to the peer is up. Appends the messages that have waited for it to `sends`.
  void release(NodeId peer, std::vector<Outbox::Send>& sends);

 private:
  std::map<NodeId, std::vector<Outbox::Send>> waiting_;  // has an entry for each such peer
};

}  // namespace hemiola
