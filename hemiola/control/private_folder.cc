#include "hemiola/control/private_folder.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <system_error>

#include "hemiola/error.h"
#include "hemiola/net/socket.h"
#include "hemiola/unstable/core/text/failure_text.h"
#include "hemiola/unstable/io/file_store.h"

namespace hemiola {
namespace {

constexpr const char* kFolderPrefix = "hemiola-";
constexpr const char* kLockFile = "/launcher-is-alive";

// Removes this user's private folders whose lock is free, which means that their process is gone.
void remove_abandoned_folders(const std::string& parent) {
  for (const std::string& name : names_in(parent)) {
    if (!name.starts_with(kFolderPrefix)) continue;
    const std::string folder = parent + "/" + name;
    struct stat info {};
    if (::lstat(folder.c_str(), &info) != 0 || info.st_uid != ::geteuid()) continue;
    const net::Fd file(::open((folder + kLockFile).c_str(), O_RDWR | O_CLOEXEC | O_NOFOLLOW));
    std::error_code ignored;
    if (file && ::flock(file.get(), LOCK_EX | LOCK_NB) == 0) {
      std::filesystem::remove_all(folder, ignored);
    }
  }
}

}  // namespace

// The folder has a hidden name until it is locked, so that no other process takes it for abandoned.
PrivateFolder::PrivateFolder(const std::string& parent) {
  remove_abandoned_folders(parent);
  std::string hidden = parent + "/." + kFolderPrefix + "XXXXXX";
  if (!::mkdtemp(hidden.data())) {
    throw Error(fmt::format("cannot make a temporary folder in {}: {}", parent, errno_text(errno)));
  }
  lock_fd_ = ::open((hidden + kLockFile).c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (lock_fd_ >= 0) ::flock(lock_fd_, LOCK_EX | LOCK_NB);
  path_ = parent + "/" + hidden.substr(parent.size() + 2);
  std::filesystem::rename(hidden, path_);
}

PrivateFolder::~PrivateFolder() {
  std::error_code ignored;
  std::filesystem::remove_all(path_, ignored);
  if (lock_fd_ >= 0) ::close(lock_fd_);
}

}  // namespace hemiola
