// A machine's copy of the folder that the launcher shares (Listing). It stays for later runs of the
// job, which fetch only the files that differ. Whatever else the program has left in it then moves
// to PATH.earlier, because a cache or an output of another run would change the training.
#pragma once

#include <deque>

#include "hemiola/control/messages.h"
#include "hemiola/net/socket.h"
#include "hemiola/unstable/io/publish.h"

namespace hemiola::fleet {

// Hidden files would include those that other programs obey, such as .git/config.
bool is_shareable(const std::string& relative_path);
// The nine bits of its permissions.
uint32_t mode_of(const std::string& path);
// Appends the listing to the files of a pack, and then its PackRange.
void finish_pack(Publisher& pack, uint64_t bytes_of_files, const Listing& listing);
// A FolderCopy keeps the files as they have arrived, in case its machine becomes the launcher.
std::string pack_of_copy(const std::string& folder);

// All methods throw Error.
class FolderCopy {
 public:
  // Locks a folder in runs/.shared. It is private, because the files keep their modes.
  explicit FolderCopy(const std::string& job_name);

  const std::string& path() const { return path_; }
  // These return what to request, if anything. On a new channel a transfer continues.
  std::optional<Fetch> on_new_channel(const SharedJob& job, const std::string& run_id);
  std::optional<Fetch> on(const Chunk& chunk);
  bool is_complete() const { return missing_.empty(); }
  // For the user, once for each listing.
  std::string take_summary() { return std::exchange(summary_, {}); }

 private:
  struct Missing {
    uint64_t offset = 0;
    Listing::File file;  // without a path it is the listing
  };

  std::optional<Fetch> request() const;
  void adopt(const std::string& encoded_listing);
  // Returns whether there was anything.
  bool set_aside_all_but(const Listing& listing) const;
  void write_pack() const;
  void require_safe(const Listing::File& file) const;
  void write(const Listing::File& file, const std::string& content) const;

  std::string path_, lock_path_;
  net::Fd lock_;         // the file has the last version_
  std::string version_;  // names the run and its listing
  Listing listing_;
  std::deque<Missing> missing_;
  std::string received_;  // of the first of these
  std::string summary_;
};

}  // namespace hemiola::fleet
