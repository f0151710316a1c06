// Implements FileExchange, with a snapshot of one part for each file. A download tries the peers by
// rank, beginning with the one that sent data last. If a peer fails, it continues at the same
// offset from the next.
//
// The thread that loads a node's data cannot be interrupted, so it may outlive the node. It
// therefore shares the ownership of this object, and close() detaches the object from the node.
#pragma once

#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/transfer/files.h"
#include "hemiola/unstable/file_exchange.h"

namespace hemiola {

class NodeFileExchange final : public FileExchange {
 public:
  // Separates the names that applications choose from those of other snapshots.
  static constexpr std::string_view kPrefix = "exchange:";

  // A node that `may_join_late` may at first have only one peer, whose rank it does not know.
  NodeFileExchange(WorkerPort& port, NodeId self, uint32_t max_nodes, bool may_join_late);

  void offer(Locator locator) override;
  void fetch(const std::string& name, const std::string& path) override;
  std::string read(const std::string& name) override;

  // For transfer::StateMachine::locate(). The snapshot has no part if the file is still to come.
  Snapshot locate(const std::string& requested);

  // Call this after the job has ended and before the node is destroyed. It waits until downloads
  // have noticed the end; later ones throw JobEnded.
  void close();

 private:
  void download(const std::string& name, const Sink& append);

  std::mutex download_mutex_;  // held during a download; guards the next three
  WorkerPort* port_;           // null after close()
  std::vector<NodeId> peers_;  // in the order in which they are asked
  size_t next_peer_ = 0;

  std::mutex locator_mutex_;        // held while the locator runs
  std::optional<Locator> locator_;  // unset until offer() is called; guarded by locator_mutex_
};

}  // namespace hemiola
