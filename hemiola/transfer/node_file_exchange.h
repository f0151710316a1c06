// Implements the public interface FileExchange, with which a node that lacks a file of training
// data gets it from another node of the job. It uses the protocol in file_transfer.h.
//
// A download tries the peers in the order of their ranks, beginning with the one that has sent data
// most recently, and stays with the first one that can send the file. If that peer fails, the
// download continues at the same offset from the next one.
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

#include "hemiola/file_exchange.h"
#include "hemiola/transfer/file_transfer.h"

namespace hemiola {

class NodeFileExchange final : public FileExchange {
 public:
  // `run_call` posts a request (a Call) to the node's event loop and waits for its completion.
  // All ranks (the nodes' numbers) in the job are below `max_nodes`. Set `may_join_late` if the job
  // may already be running when this node starts, in which case this node is at first connected to
  // only one peer, whose rank it does not know.
  NodeFileExchange(CallRunner run_call, NodeId self, uint32_t max_nodes, bool may_join_late);

  // Starts serving files to other nodes. `locator` maps the name of a file to its local path.
  void offer(Locator locator) override;
  // These download a file: to `path`, or into memory.
  void fetch(const std::string& name, const std::string& path) override;
  std::string read(const std::string& name) override;

  // Maps the name in another node's request to a local path. The node's FileServer
  // (file_transfer.h) calls this.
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
