// A thread-safe FileStore that gets models and checkpoints onto the leader's machine.
//
// Each node writes a marker file into its run folder. On a node that does not see the leader's
// marker, rename() uploads the file. If the upload fails, the file is renamed locally, but a full
// disk on the leader throws Error with ErrorCode::disk_full, so that the job can wait for space.
#pragma once

#include <mutex>
#include <string>
#include <utility>

#include "hemiola/core/membership.h"
#include "hemiola/transfer/file_transfer.h"
#include "hemiola/unstable/io/file_store.h"

namespace hemiola {

class SendingStore final : public FileStore {
 public:
  SendingStore(CallRunner run_call, NodeId self, uint64_t instance)
      : run_call_(std::move(run_call)), self_{.node = self, .instance = instance} {}
  // Removes the marker file, and the local folders that uploads have emptied.
  ~SendingStore() override;

  // Also writes the marker file.
  void set_folders(const std::string& run, const std::string& checkpoints);
  void set_leader(const Member& leader);
  // On the leader: the path for a file that another node uploads as `name`.
  std::string local_path_of(const std::string& name) const;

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
  // The local folders for the two prefixes of uploaded names, "run/" and "checkpoints/".
  std::map<std::string, std::string> folders_;
  mutable std::set<std::string> emptied_;  // folders from which uploads have removed files
};

}  // namespace hemiola
