#include "hemiola/unstable/io/file_store.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <system_error>
#include <utility>

#include "hemiola/io/disk_calls.h"
#include "hemiola/unstable/core/text/failure_text.h"

namespace hemiola {
namespace {

// A large file is written back to the disk in windows of this size. Pages that wait to be written
// count against the memory limit of a control group, and the kernel cannot reclaim them.
constexpr off_t kWindowBytes = 16 << 20;

class DiskFile final : public FileStore::File {
 public:
  explicit DiskFile(int fd) : fd_(fd) {}
  ~DiskFile() override {
    if (fd_ >= 0) ::close(fd_);
  }
  DiskFile(const DiskFile&) = delete;
  DiskFile& operator=(const DiskFile&) = delete;

  int write(std::span<const std::byte> bytes) override {
    while (!bytes.empty()) {
      const DiskCalls::Scope call;
      const auto rest_of_window = static_cast<size_t>(kWindowBytes - size_ % kWindowBytes);
      const ssize_t n = ::write(fd_, bytes.data(), std::min(bytes.size(), rest_of_window));
      if (n < 0 && errno == EINTR) continue;
      if (n <= 0) return n < 0 ? errno : ENOSPC;
      bytes = bytes.subspan(static_cast<size_t>(n));
      size_ += n;
      if (size_ % kWindowBytes != 0) continue;
      if (const int error = write_back(); error != 0) return error;
    }
    return 0;
  }

  int sync() override {
    const DiskCalls::Scope call;
    if (::fsync(fd_) != 0) return errno;
    const int closed = ::close(std::exchange(fd_, -1));
    return closed != 0 && errno != EINTR ? errno : 0;
  }

 private:
  // Starts writing the last window to disk. Then waits for the window that was started two calls
  // earlier, and drops it from the page cache.
  int write_back() const {
    ::sync_file_range(fd_, size_ - kWindowBytes, kWindowBytes, SYNC_FILE_RANGE_WRITE);
    const off_t old = size_ - 3 * kWindowBytes;
    if (old < 0) return 0;
    constexpr unsigned kWait =
        SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;
    // The kernel reports a failed write only once, so fsync() would not report it again.
    const bool failed = ::sync_file_range(fd_, old, kWindowBytes, kWait) != 0;
    if (failed && errno != ENOSYS && errno != EINVAL && errno != EPERM) return errno;
    ::posix_fadvise(fd_, old, kWindowBytes, POSIX_FADV_DONTNEED);
    return 0;
  }

  int fd_;
  off_t size_ = 0;
};

class Disk final : public FileStore {
 public:
  int create(const std::string& path, std::unique_ptr<File>& file) const override {
    const DiskCalls::Scope call;
    const int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
    if (fd < 0) return errno;
    file = std::make_unique<DiskFile>(fd);
    return 0;
  }

  int rename(const std::string& from, const std::string& to) const override {
    const DiskCalls::Scope call;
    return ::rename(from.c_str(), to.c_str()) == 0 ? 0 : errno;
  }

  int remove(const std::string& path) const override {
    const DiskCalls::Scope call;
    return std::remove(path.c_str()) == 0 ? 0 : errno;
  }

  int make_folder(const std::string& path) const override {
    const DiskCalls::Scope call;
    return ::mkdir(path.c_str(), 0777) == 0 ? 0 : errno;
  }

  // Some folders cannot be opened for reading, and some file systems cannot sync folders. Nothing
  // more can be done in those cases, so they count as success.
  int sync_folder(const std::string& path) const override {
    const DiskCalls::Scope call;
    const int fd = ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return errno == EACCES ? 0 : errno;
    const int error = ::fsync(fd) == 0 || errno == EINVAL || errno == ENOTSUP ? 0 : errno;
    ::close(fd);
    return error;
  }

  mutable DiskCalls calls;
};

}  // namespace

DiskCalls& DiskCalls::of_this_process() { return static_cast<const Disk&>(disk()).calls; }

const FileStore& disk() {
  static const Disk instance;
  return instance;
}

bool is_there(const std::string& path) {
  const DiskCalls::Scope call;
  std::error_code error;
  return std::filesystem::exists(path, error) && !error;
}

std::vector<std::string> names_in(const std::string& folder) {
  const DiskCalls::Scope call;
  std::vector<std::string> names;
  std::error_code error;
  for (std::filesystem::directory_iterator at(folder, error), end; !error && at != end;
       at.increment(error)) {
    names.push_back(at->path().filename());
  }
  std::sort(names.begin(), names.end());
  return names;
}

std::string text_in(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  try {
    return {std::istreambuf_iterator<char>(file), {}};
  } catch (const std::ios_base::failure&) {  // for example, it is a folder
    return "";
  }
}

std::string error_text(int error) { return errno_text(error); }

}  // namespace hemiola
