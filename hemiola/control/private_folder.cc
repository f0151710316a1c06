#include "hemiola/control/private_folder.h"

#include <fcntl.h>
#include <fmt/format.h>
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
    struct stat info{};
    if (::lstat(folder.c_str(), &info) != 0 || info.st_uid != ::geteuid()) continue;
    const net::Fd file(::open((folder + kLockFile).c_str(), O_RDWR | O_CLOEXEC | O_NOFOLLOW));
    std::error_code ignored;
    if (file && ::flock(file.get(), LOCK_EX | LOCK_NB) == 0) {
      std::filesystem::remove_all(folder, ignored);
    }
  }
}

[[noreturn]] void throw_cannot_make_folder(const std::string& parent) {
  throw Error(fmt::format("cannot make a temporary folder in {}: {}", parent, errno_text(errno)));
}

}  // namespace

// The file gets its name when it is locked, so that no other process takes the folder for
// abandoned.
PrivateFolder::PrivateFolder(const std::string& parent)
    : path_(parent + "/" + kFolderPrefix + "XXXXXX") {
  remove_abandoned_folders(parent);
  if (!::mkdtemp(path_.data())) throw_cannot_make_folder(parent);
  const std::string draft = path_ + "/lock";
  lock_fd_ = ::open(draft.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (lock_fd_ >= 0) ::flock(lock_fd_, LOCK_EX | LOCK_NB);
  ::rename(draft.c_str(), (path_ + kLockFile).c_str());
}

PrivateFolder::~PrivateFolder() {
  std::error_code ignored;
  std::filesystem::remove_all(path_, ignored);
  if (lock_fd_ >= 0) ::close(lock_fd_);
}

std::string folder_of_user(const std::string& parent) {
  for (uint64_t n = 0;; ++n) {
    const std::string path = fmt::format("{}/{}{}{}", parent, kFolderPrefix, ::geteuid(),
                                         n == 0 ? "" : fmt::format(".{}", n));
    if (::mkdir(path.c_str(), S_IRWXU) == 0) return path;
    if (errno != EEXIST) throw_cannot_make_folder(parent);
    struct stat info{};
    if (::lstat(path.c_str(), &info) == 0 && S_ISDIR(info.st_mode) && info.st_uid == ::geteuid() &&
        (info.st_mode & (S_IRWXG | S_IRWXO)) == 0)
      return path;
  }
}

}  // namespace hemiola
