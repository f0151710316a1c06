// Keeps the messages for peers to which no link (network connection) has been opened yet.
//
// A large job (by default, one of more than eight nodes) does not connect all pairs of its nodes
// before it begins. A link is opened when there is a first message for it, so senders need not
// check whether it is open. The messages wait here, in order, while the cluster state machine,
// which manages the node's connections, connects to the peer. cluster/peer_connections.h says which
// links are opened on demand.
//
// A message that still waits when the membership (the list of the job's nodes) changes is dropped.
// That is safe, because either it is valid only under the old membership, or its sender resends it
// on the event PeerUp, which reports that a link has been established.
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

  // `sends` is the node's list of outgoing messages. Takes those for peers without a link out of
  // it, from index `first` on, and keeps them. Returns the peers for which nothing was waiting
  // before, whose links must now be opened.
  [[nodiscard]] std::vector<NodeId> hold_back(std::vector<Outbox::Send>& sends, size_t first);
  // The link to the peer is up. Appends the messages that have waited for it to `sends`.
  void release(NodeId peer, std::vector<Outbox::Send>& sends);

 private:
  std::map<NodeId, std::vector<Outbox::Send>> waiting_;  // an entry for each peer without a link
};

}  // namespace hemiola
