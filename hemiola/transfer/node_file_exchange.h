// Implements FileExchange. A download tries the peers by rank, beginning with the one that sent
// data last. If a peer fails, it continues at the same offset from the next.
//
// The thread that loads a node's data cannot be interrupted, so it may outlive the node. It
// therefore shares the ownership of this object, and close() detaches the object from the node.
#pragma once

#include <atomic>
#include <functional>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <string>
#include <vector>

#include "hemiola/transfer/file_transfer.h"
#include "hemiola/unstable/file_exchange.h"

namespace hemiola {

class NodeFileExchange final : public FileExchange {
 public:
  // A node that `may_join_late` may at first have only one peer, whose rank it does not know.
  NodeFileExchange(CallRunner run_call, NodeId self, uint32_t max_nodes, bool may_join_late);

  void offer(Locator locator) override;
  void fetch(const std::string& name, const std::string& path) override;
  std::string read(const std::string& name) override;

  // The PathResolver of the node's FileServer.
  std::string locate(const std::string& requested);

  // Call this after the job has ended and before the node is destroyed. It waits until the requests
  // already posted to the node are complete; later downloads throw JobEnded.
  void close();

 private:
  void download(const std::string& name, const std::function<void(const Bytes&)>& append);
  void call_node(Call& call);

  std::vector<NodeId> peers_;           // in the order in which they are asked
  std::atomic<size_t> last_sender_{0};  // index into peers_ of the peer that has sent data last

  std::shared_mutex node_mutex_;  // held while the node is in use
  CallRunner run_call_;           // empty after close(); guarded by node_mutex_

  std::mutex locator_mutex_;        // held while the locator runs
  std::optional<Locator> locator_;  // unset until offer() is called; guarded by locator_mutex_
};

}  // namespace hemiola
