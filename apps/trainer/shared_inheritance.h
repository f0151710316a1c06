// Gives all nodes of a resumed job the same InheritedState, although other machines may not see the
// files that it comes from. The process that begins the job as node 0 reads it, and the others
// download it. Every node keeps a copy for later ones, because node 0 may have failed by then. The
// copy is a file in memory, which needs no writable disk and leaves nothing behind.
//
// Thread safety: path_for_peers() may be called at any time, and get() from several threads once
// its first call has returned.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>

#include "hemiola/run.h"
#include "hemiola/unstable/file_exchange.h"
#include "models/model.h"

namespace hemiola {

class SharedInheritance {
 public:
  // The name under which nodes request the state from each other.
  static constexpr const char* kName = "inherited-state";

  // Nodes other than the first call `read_from_disk` only if they know that the job has not
  // resumed.
  SharedInheritance(const Preparation& node, std::function<InheritedState()> read_from_disk);
  ~SharedInheritance();

  // Throws Error if the state must be downloaded and no peer can send it.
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
