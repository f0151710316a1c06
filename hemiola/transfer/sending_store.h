// A run's model and checkpoints must end up in the folder of the leader, the node that coordinates
// the job, even if other nodes cannot see that folder. SendingStore is a FileStore (the interface
// through which files are written) that hides the difference: a file is written locally, and the
// rename that would publish it uploads it to the leader instead. If the upload fails, for example
// because the leader has left, the file is published locally.
//
// To detect a shared folder, each node writes a marker file with a number that identifies its
// process into its run folder. A node that finds the leader's marker in its own folder does not
// upload anything.
//
// Thread-safe.
#pragma once

#include <mutex>
#include <string>
#include <utility>

#include "hemiola/core/membership.h"
#include "hemiola/io/file_store.h"
#include "hemiola/transfer/file_transfer.h"

namespace hemiola {

class SendingStore final : public FileStore {
 public:
  // `run_call` posts a request to the node's event loop and waits for it. `instance` is the number
  // that identifies this process.
  SendingStore(CallRunner run_call, NodeId self, uint64_t instance)
      : run_call_(std::move(run_call)), self_{.node = self, .instance = instance} {}
  // Removes the marker file, and the folders that uploads have left empty.
  ~SendingStore() override;

  // Sets the local paths of the run's folder and of its checkpoint folder.
  void enter(const std::string& run, const std::string& checkpoints);
  // Sets the leader, to which files are uploaded from now on.
  void follow(const Member& leader);
  // Returns the local path for a file that another node uploads while this node is the leader.
  std::string place(const std::string& name) const;

  int create(const std::string& path, std::unique_ptr<File>& file) const override;
  int rename(const std::string& from, const std::string& to) const override;
  int remove(const std::string& path) const override { return disk().remove(path); }
  int make_folder(const std::string& path) const override { return disk().make_folder(path); }
  int sync_folder(const std::string& path) const override {
    return is_remote() ? 0 : disk().sync_folder(path);
  }
  bool is_remote() const override;

 private:
  std::string marker_of(const Member& member) const;  // the path of its marker file

  const CallRunner run_call_;
  const Member self_;
  mutable std::mutex mutex_;
  Member leader_ = self_;
  std::map<std::string, std::string> folders_;  // local path by the prefix of transferred names
  mutable std::set<std::string> emptied_;       // folders from which uploads have removed files
};

}  // namespace hemiola
