// Queues the messages for links that are opened on demand (cluster/peer_connections.h).
//
// A membership change drops the messages that still wait. That is safe, because either they are
// valid only in the old generation, or their sender resends them on PeerUp.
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

  // Takes the messages for peers without a link out of `sends`, from index `first` on. Returns the
  // peers for which nothing was waiting before, whose links must now be opened.
  [[nodiscard]] std::vector<NodeId> hold_back(std::vector<Outbox::Send>& sends, size_t first);
  // The link to the peer is up. Appends the messages that have waited for it to `sends`.
  void release(NodeId peer, std::vector<Outbox::Send>& sends);

 private:
  std::map<NodeId, std::vector<Outbox::Send>> waiting_;  // an entry for each peer without a link
};

}  // namespace hemiola
