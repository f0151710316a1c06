#pragma once

#include <string>

namespace hemiola {

// A temporary folder that only this user can read. The destructor removes it. If the process is
// killed first, the next PrivateFolder that the same user creates in the same place removes it.
class PrivateFolder {
 public:
  // Creates the folder inside `parent`. Throws Error.
  explicit PrivateFolder(const std::string& parent = "/tmp");
  ~PrivateFolder();
  PrivateFolder(const PrivateFolder&) = delete;
  PrivateFolder& operator=(const PrivateFolder&) = delete;

  const std::string& path() const { return path_; }

 private:
  std::string path_;
  int lock_fd_ = -1;  // holds a lock on a file in the folder, which shows that the folder is in use
};

// The lasting folder in which the processes of this user meet. It is made if necessary, under the
// first name that no other user has taken. $XDG_RUNTIME_DIR would depend on how a process was
// started. Throws Error.
std::string folder_of_user(const std::string& parent = "/tmp");

}  // namespace hemiola
