// A machine's copy of the folder that the launcher shares (Listing). It stays for later runs of the
// job, which fetch only the files that differ. Nothing outside of it is written or removed.
#pragma once

#include <deque>

#include "hemiola/control/messages.h"
#include "hemiola/net/socket.h"

namespace hemiola::fleet {

// All methods throw Error.
class FolderCopy {
 public:
  // Locks a folder in runs/.shared.
  explicit FolderCopy(const std::string& job_name);

  const std::string& path() const { return path_; }
  // These return what to request, if anything. On a new channel a transfer continues.
  std::optional<Fetch> on_new_channel(const SharedJob& job);
  std::optional<Fetch> on(const Chunk& chunk);
  bool is_complete() const { return missing_.empty(); }
  std::string summary() const;  // for the user

 private:
  struct Missing {
    uint64_t offset = 0;
    Listing::File file;  // without a path it is the listing
  };

  std::optional<Fetch> request() const;
  void adopt(const std::string& encoded_listing);
  void require_safe(const Listing::File& file) const;
  void write(const Listing::File& file, const std::string& content) const;

  std::string path_, lock_path_;
  net::Fd lock_;  // the file has the last listing
  std::optional<uint64_t> hash_;
  std::deque<Missing> missing_;
  std::string received_;  // of the first of these
  uint64_t files_ = 0, fetched_bytes_ = 0;
};

}  // namespace hemiola::fleet
