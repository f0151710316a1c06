// Gives all nodes of a resumed job the same InheritedState, which is what the job takes over from
// the earlier training: the names of the model's rows (such as words or user ids), statistics such
// as the mean rating, and the items that each user has rated.
//
// The state is read from a checkpoint and a saved model, which a node on another machine may not
// see. Without it, such a node would for example centre the ratings on another mean than its peers.
// So only the *first node*, the process that begins the job as node 0, reads the state from its
// disk, and the others download it. Every node keeps a copy for the nodes that join later, because
// the first node may have failed by then. The copy is a file in memory, which needs no writable
// disk and leaves nothing behind.
//
//   SharedInheritance shared(node, [&] { return read_inherited_state(...); });
//   node.files->offer([&](const std::string&) { return shared.path_for_peers(); });
//   const InheritedState state = shared.get();
//
// Thread safety: path_for_peers() may be called at any time, and get() from several threads once
// its first call has returned.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>

#include "hemiola/file_exchange.h"
#include "hemiola/run.h"
#include "models/model.h"

namespace hemiola {

class SharedInheritance {
 public:
  // The name under which nodes request the state from each other.
  static constexpr const char* kName = "inherited-state";

  // `node` describes this process, and lets it exchange files with other nodes. `read_from_disk`
  // returns the state from this node's own disk. The first node calls it. Another node calls it
  // only if it knows that the job has not resumed, in which case the state is empty.
  SharedInheritance(const Preparation& node, std::function<InheritedState()> read_from_disk);
  ~SharedInheritance();

  // Returns the state. Throws Error if it must be downloaded and no peer can send it.
  InheritedState get();

  // Answers a peer's request for kName with the path of the file to send, or with an empty string
  // if the peer should wait. Throws Error if the peer should ask another node.
  std::string path_for_peers() const;

 private:
  InheritedState download() const;
  void keep_copy(const InheritedState& state);
  std::string path_of_copy() const;

  const std::shared_ptr<FileExchange> files_;
  // reads_disk_: this node calls read_from_disk_ instead of downloading the state.
  // precedes_job_: the job may not have begun yet, so it must restart if no peer has the state.
  const bool reads_disk_, precedes_job_;
  const std::function<InheritedState()> read_from_disk_;
  int copy_ = -1;                      // the file descriptor of the copy
  std::atomic<bool> has_copy_{false};  // the copy is complete, and no longer changes
};

}  // namespace hemiola
