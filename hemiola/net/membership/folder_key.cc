#include "hemiola/net/membership/folder_key.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <condition_variable>
#include <cstdlib>
#include <filesystem>
#include <mutex>
#include <system_error>
#include <utility>

#include "hemiola/error.h"
#include "hemiola/net/socket.h"
#include "hemiola/unstable/core/text/failure_text.h"
#include "hemiola/unstable/core/text/number_text.h"

namespace hemiola::net {
namespace {

constexpr auto kFolderPollInterval = std::chrono::milliseconds(200);
// How long one comparison of the file system's clock with ours is used.
constexpr auto kClockValidity = std::chrono::seconds(10);
// Hemiola writes no larger files or revisions, so any that exceed these limits are ignored.
constexpr off_t kMaxRevisionBytes = off_t{16} << 20;
constexpr int64_t kMaxRevision = int64_t{1} << 62;

void require_success(bool succeeded) {
  if (!succeeded) throw std::system_error(errno, std::generic_category());
}

// A temporary file with a unique name, which the destructor removes.
class DraftFile {
 public:
  DraftFile(const std::string& folder, const std::string& content)
      : path_(folder + "/draft-XXXXXX") {
    file_ = Fd(::mkostemp(path_.data(), O_CLOEXEC));
    require_success(static_cast<bool>(file_));
    errno = ENOSPC;  // the cause of a short write
    const auto size = static_cast<ssize_t>(content.size());
    if (::write(file_.get(), content.data(), content.size()) == size && ::fsync(file_.get()) == 0) {
      return;
    }
    const int error = errno;
    ::unlink(path_.c_str());
    throw std::system_error(error, std::generic_category());
  }
  ~DraftFile() {
    file_.reset();  // close it first, or NFS would keep the open file under another name
    ::unlink(path_.c_str());
  }

  struct stat status() const {
    struct stat found {};
    require_success(::stat(path_.c_str(), &found) == 0);
    return found;
  }

  // Returns false if `name` exists.
  bool link_to(const std::string& name) const {
    if (::link(path_.c_str(), name.c_str()) == 0) return true;
    require_success(errno == EEXIST);
    // NFS repeats a request whose answer was lost, and then reports our own link as existing.
    return status().st_nlink == 2;
  }

 private:
  std::string path_;
  Fd file_;
};

class FolderKey final : public SharedKey {
 public:
  FolderKey(const std::string& folder, std::string key) : parent_(folder) {
    std::ranges::replace(key, '/', '-');
    folder_ = parent_ + "/" + key;
  }

  std::optional<KeyEntry> get() override {
    return attempt([&] { return read_newest(); });
  }
  std::optional<bool> compare_and_swap(int64_t revision, const std::string& value,
                                       int64_t lease) override {
    return attempt([&] { return write_revision(revision + 1, value, lease); });
  }

  // The id of a lease is its duration in seconds, and 0 means no lease.
  std::optional<int64_t> lease(std::chrono::seconds duration) override { return duration.count(); }
  // No times are passed, so NFS sets the modification time from the server's clock.
  void renew(int64_t) override {
    ::utimensat(AT_FDCWD, path_of(highest_seen_).c_str(), nullptr, 0);
  }

  void wait() override {
    std::unique_lock lock(mutex_);
    wake_.wait_for(lock, kFolderPollInterval, [this] { return std::exchange(woken_, false); });
  }
  void wake() override {
    const std::lock_guard lock(mutex_);
    woken_ = true;
    wake_.notify_one();
  }

  std::string name() const override { return "the folder " + parent_; }
  std::string why() const override { return parent_ + ": " + errno_text(error_); }
  void throw_if_misconfigured() const override {
    if (error_ == EIO || error_ == ESTALE || error_ == ETIMEDOUT) return;
    throw Error("cannot store the membership in " + why() +
                "; `cluster.membership_dir` must be a folder that all nodes can write to, on a "
                "file system with hard links");
  }

 private:
  using Clock = std::chrono::steady_clock;

  template <class Operation>
  auto attempt(Operation operation) -> std::optional<decltype(operation())> {
    try {
      return operation();
    } catch (const std::system_error& failure) {
      error_ = failure.code().value();
      return std::nullopt;
    }
  }

  std::string path_of(int64_t revision) const { return folder_ + "/" + std::to_string(revision); }

  KeyEntry read_newest() {
    const int64_t newest = newest_revision();
    // The very first read writes too, so a folder that cannot hold the key is noticed at once.
    if (newest < highest_seen_ || newest == 0) return supersede(highest_seen_);
    highest_seen_ = newest;
    time_t modified = 0;
    const KeyEntry entry = read_revision(newest, modified);
    const bool expired = entry.lease > 0 && file_system_time() - modified > entry.lease;
    return expired ? supersede(newest) : entry;
  }

  // Writes an empty next revision and returns its entry, which another process may have written.
  KeyEntry supersede(int64_t revision) {
    write_revision(revision + 1, "", 0);
    time_t modified = 0;
    const KeyEntry entry = read_revision(revision + 1, modified);
    highest_seen_ = entry.revision;
    return entry;
  }

  // Opening the folder makes an NFS client check whether its cached listing is still valid.
  int64_t newest_revision() const {
    if (!std::filesystem::exists(folder_)) {
      std::filesystem::create_directories(parent_);
      require_success(::mkdir(folder_.c_str(), 0700) == 0 || errno == EEXIST);
    }
    int64_t newest = 0;
    for (const auto& file : std::filesystem::directory_iterator(folder_)) {
      int64_t revision = 0;
      const std::string name = file.path().filename();
      if (parse_all(name, revision) && revision < kMaxRevision &&
          name == std::to_string(revision)) {
        newest = std::max(newest, revision);
      }
    }
    return newest;
  }

  KeyEntry read_revision(int64_t revision, time_t& modified) const {
    const Fd file(::open(path_of(revision).c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
    struct stat status {};
    require_success(file && ::fstat(file.get(), &status) == 0);
    modified = status.st_mtime;
    KeyEntry entry{.revision = revision, .create_revision = 1, .version = revision};
    if (!S_ISREG(status.st_mode) || status.st_size > kMaxRevisionBytes) return entry;
    entry.value.resize(static_cast<size_t>(status.st_size));
    errno = EIO;  // the cause of a short read
    require_success(::read(file.get(), entry.value.data(), entry.value.size()) == status.st_size);
    const size_t line = entry.value.find('\n');
    if (line != std::string::npos && parse_all(entry.value.substr(0, line), entry.lease)) {
      entry.value.erase(0, line + 1);
    }
    return entry;
  }

  bool write_revision(int64_t revision, const std::string& value, int64_t lease) const {
    return DraftFile(folder_, std::to_string(lease) + "\n" + value).link_to(path_of(revision));
  }

  // The modification time that a file would get now.
  time_t file_system_time() {
    if (!clock_compared_ || Clock::now() > *clock_compared_ + kClockValidity) {
      time_at_comparison_ = DraftFile(folder_, "").status().st_mtime;
      clock_compared_ = Clock::now();
    }
    const auto since = Clock::now() - *clock_compared_;
    return time_at_comparison_ + std::chrono::duration_cast<std::chrono::seconds>(since).count();
  }

  const std::string parent_;
  std::string folder_;
  int64_t highest_seen_ = 0;
  int error_ = 0;  // the errno of the last call that has failed
  std::optional<Clock::time_point> clock_compared_;
  time_t time_at_comparison_ = 0;  // the file system's time at clock_compared_

  std::mutex mutex_;  // guards woken_
  std::condition_variable wake_;
  bool woken_ = false;
};

}  // namespace

std::unique_ptr<SharedKey> key_in_folder(const std::string& folder, const std::string& key) {
  return std::make_unique<FolderKey>(folder, key);
}

}  // namespace hemiola::net
