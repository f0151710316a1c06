#include "hemiola/transfer/sending_store.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <system_error>
#include <vector>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/io/untrusted.h"

namespace hemiola {

SendingStore::~SendingStore() {
  std::error_code ignored;
  if (!folders_.empty()) std::filesystem::remove(marker_of(self_), ignored);
  // Remove inner folders first. A folder that is not empty is kept.
  for (auto at = emptied_.rbegin(); at != emptied_.rend(); ++at) ::rmdir(at->c_str());
}

std::string SendingStore::marker_of(const Member& member) const {
  return fmt::format("{}/.node-{}", folders_.at("run/"), member.node.value);
}

// If the marker cannot be written, other nodes upload their files, which is harmless.
void SendingStore::set_folders(const std::string& run, const std::string& checkpoints) {
  const std::lock_guard lock(mutex_);
  std::error_code ignored;
  if (!folders_.empty()) std::filesystem::remove(marker_of(self_), ignored);
  folders_ = {{"checkpoints/", checkpoints}, {"run/", run}};
  std::ofstream(marker_of(self_)) << self_.instance;
}

void SendingStore::set_leader(const Member& leader) {
  const std::lock_guard lock(mutex_);
  leader_ = leader;
}

bool SendingStore::is_remote() const {
  std::unique_lock lock(mutex_);
  if (leader_.node == self_.node || folders_.empty()) return false;
  const std::string marker = marker_of(leader_), wanted = std::to_string(leader_.instance);
  lock.unlock();  // set_leader() must not wait for a disk
  return text_in(marker) != wanted;
}

std::string SendingStore::local_path_of(const std::string& name) const {
  const bool is_part = (name.starts_with("run/model/") || name.starts_with("checkpoints/ckpt-")) &&
                       std::ranges::count(name, '/') == 2;
  std::unique_lock lock(mutex_);
  for (const auto& [prefix, folder] : folders_) {
    if (!is_part || !name.starts_with(prefix)) continue;
    const std::string path = files_in(folder)(name.substr(prefix.size()));
    lock.unlock();
    refuse_special_file(folder_of(path));
    std::error_code ignored;
    std::filesystem::create_directories(folder_of(path), ignored);
    return path;
  }
  throw Error("`" + name + "` is no part of the run's model or checkpoints");
}

int SendingStore::create(const std::string& path, std::unique_ptr<File>& file) const {
  std::error_code ignored;
  if (is_remote()) std::filesystem::create_directories(folder_of(path), ignored);
  return disk().create(path, file);
}

int SendingStore::rename(const std::string& from, const std::string& to) const {
  if (!is_remote()) return disk().rename(from, to);
  std::unique_lock lock(mutex_);
  const FileTransfer transfer(run_call_, leader_.node);
  std::string name;
  for (const auto& [prefix, folder] : folders_) {
    if (!name.empty() || !to.starts_with(folder + "/")) continue;
    name = prefix + to.substr(folder.size() + 1);
    emptied_.insert({folder, folder_of(to)});
  }
  lock.unlock();
  try {
    transfer.send(from, name);
    const int error = disk().remove(from);
    // An empty folder would pass for an incomplete checkpoint. create() makes it again if needed.
    if (name.starts_with("checkpoints/")) ::rmdir(folder_of(to).c_str());
    return error;
  } catch (const std::runtime_error& error) {
    if (code_of(error) == ErrorCode::disk_full) throw;
    return disk().rename(from, to);
  }
}

}  // namespace hemiola
