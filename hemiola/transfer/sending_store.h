// Each run (one execution of a training job) has a *run folder*, the directory for its output. The
// saved model and the checkpoints must end up on the machine of the leader, the node that
// coordinates the job, even if other nodes cannot access that machine's folders. SendingStore is a
// FileStore (the interface through which files are written) that works with or without such access.
// Without it, a file is written locally under a temporary name, and the rename that would give it
// its final name uploads it to the leader instead. If the upload fails, for example because the
// leader has left the job, the file is renamed locally. But if the leader's disk is full, rename()
// throws Error with ErrorCode::disk_full, so that the job can free space or wait for it.
//
// To detect a shared folder, each node writes a marker file into its run folder. The file holds a
// number that identifies the node's process. A node that finds the leader's marker in its own
// folder does not upload anything.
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
  // `run_call` posts a request to the node's event loop and waits until it is complete. `instance`
  // is the number that identifies this process.
  SendingStore(CallRunner run_call, NodeId self, uint64_t instance)
      : run_call_(std::move(run_call)), self_{.node = self, .instance = instance} {}
  // Removes the marker file, and the local folders that are empty because their files were deleted
  // after being uploaded.
  ~SendingStore() override;

  // Sets the local paths of the run folder and of the checkpoint folder, and writes the marker
  // file.
  void set_folders(const std::string& run, const std::string& checkpoints);
  // Sets the leader, to which files are uploaded from now on.
  void set_leader(const Member& leader);
  // Returns the local path for a file that another node uploads under `name`, while this node is
  // the leader.
  std::string local_path_of(const std::string& name) const;

  // These return 0, or an errno value. disk() is the FileStore of the local file system.
  int create(const std::string& path, std::unique_ptr<File>& file) const override;
  int rename(const std::string& from, const std::string& to) const override;
  int remove(const std::string& path) const override { return disk().remove(path); }
  int make_folder(const std::string& path) const override { return disk().make_folder(path); }
  int sync_folder(const std::string& path) const override {
    return is_remote() ? 0 : disk().sync_folder(path);
  }
  // Whether files are uploaded, because this node does not share the leader's folder.
  bool is_remote() const override;

 private:
  std::string marker_of(const Member& member) const;  // the path of its marker file

  const CallRunner run_call_;
  const Member self_;
  mutable std::mutex mutex_;
  Member leader_ = self_;
  // The name of an uploaded file begins with "run/" or "checkpoints/". This maps each of the two
  // prefixes to its local folder.
  std::map<std::string, std::string> folders_;
  mutable std::set<std::string> emptied_;  // folders from which uploads have removed files
};

}  // namespace hemiola
