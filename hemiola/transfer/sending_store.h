// Writes the files of a run. Where the leader has another folder than this node, each file goes
// there as soon as it is whole. If the leader has left, the file stays here.
//
// Each node leaves a sign in its folder, by which others know that they have the same.
//
// For any thread.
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
  SendingStore(Ask ask, NodeId self, uint64_t instance)
      : ask_(std::move(ask)), self_{.node = self, .instance = instance} {}
  // Removes the sign, and folders whose files were all sent.
  ~SendingStore() override;

  // The run's folder and that of its checkpoints, as this node calls them.
  void enter(const std::string& run, const std::string& checkpoints);
  void follow(const Member& leader);
  // As FilePlaces, for what others send while this node leads.
  std::string place(const std::string& name) const;

  int create(const std::string& path, std::unique_ptr<File>& file) const override;
  int rename(const std::string& from, const std::string& to) const override;
  int remove(const std::string& path) const override { return disk().remove(path); }
  int make_folder(const std::string& path) const override { return disk().make_folder(path); }
  int sync_folder(const std::string& path) const override {
    return is_far() ? 0 : disk().sync_folder(path);
  }
  bool is_far() const override;

 private:
  std::string sign_of(const Member& member) const;

  const Ask ask_;
  const Member self_;
  mutable std::mutex mutex_;
  Member leader_ = self_;
  std::map<std::string, std::string> folders_;  // by how names below them begin on the way
  mutable std::set<std::string> emptied_;
};

}  // namespace hemiola
