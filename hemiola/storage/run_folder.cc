#include "hemiola/unstable/storage/run_folder.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <filesystem>
#include <sstream>
#include <thread>
#include <utility>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/number_text.h"
#include "hemiola/unstable/io/file_store.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/io/untrusted.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"
#include "hemiola/unstable/storage/run_files.h"

namespace hemiola {
namespace {

namespace fs = std::filesystem;

constexpr const char* kRuns = "runs";
// The files that a run creates before it has any result.
constexpr const char* kInitialFiles[] = {"/metrics.jsonl", "/checkpoints"};
// Killed processes take a moment to release their locks.
constexpr std::chrono::milliseconds kLockPoll(50);
constexpr int kLockAttempts = 100;

// Returns the number of a run folder, or 0 if its name is not a number.
uint32_t number_of(const std::string& path) {
  const std::string name = fs::path(path).filename();
  uint32_t number = 0;
  return parse_all(name, number) && name[0] != '0' ? number : 0;
}

// Returns the run numbers in `runs`, largest first.
std::vector<uint32_t> numbers_in(const std::string& runs) {
  std::vector<uint32_t> numbers;
  for (const std::string& name : names_in(runs)) {
    if (const uint32_t n = number_of(name); n > 0) numbers.push_back(n);
  }
  std::sort(numbers.rbegin(), numbers.rend());
  return numbers;
}

uint32_t newest_in(const std::string& runs) {
  const auto numbers = numbers_in(runs);
  return numbers.empty() ? 0 : numbers[0];
}

std::string numbered(const std::string& runs, uint32_t number) {
  return fmt::format("{}/{}", runs, number);
}

std::string new_run_id() {
  uint32_t number = 0;
  if (::getrandom(&number, sizeof number, 0) != sizeof number) {
    throw Error("cannot generate an id for the run: " + error_text(errno));
  }
  // It begins with a letter, so that checkpoints_of_run() can tell it from a date.
  return fmt::format("{}{:07x}", static_cast<char>('a' + number % 6), number >> 4);
}

// Whether the target of a symbolic link is a numbered run beside the link, as that of
// runs/NAME/latest is. It is false for the empty path, which read_symlink() returns on an error.
bool is_run_beside_link(const fs::path& target) {
  return number_of(target) > 0 && !target.has_parent_path();
}

// Other processes may begin and remove runs concurrently, so repeat until the link is up to date.
void link_latest(const std::string& runs) {
  const std::string link = runs + "/latest", draft = link + "." + new_run_id();
  // With --out, `runs` may be any folder, in which the user may have a file of that name.
  const bool is_taken = is_there(link) || is_link(link);
  std::error_code not_a_link;
  if (is_taken && !is_run_beside_link(fs::read_symlink(link, not_a_link))) return;
  for (;;) {
    const uint32_t newest = newest_in(runs);
    std::error_code error;
    if (newest == 0) {
      fs::remove(link, error);
    } else {
      fs::create_directory_symlink(std::to_string(newest), draft, error);
      fs::rename(draft, link, error);
      if (error) fs::remove(draft, error);
    }
    if (newest_in(runs) == newest) return;
  }
}

std::string lock_in(const std::string& folder) { return folder + "/lock"; }

// Uses open file description locks. Unlike flock, they can be downgraded from exclusive to shared
// atomically, and can be tested without being taken. On a file system without locks, every request
// succeeds. Returns whether the lock was taken or, for F_OFD_GETLK, whether it could be taken.
bool lock(int file, int command, short type) {
  struct flock range{};
  range.l_type = type;
  range.l_whence = SEEK_SET;
  int result = 0;
  do {
    result = ::fcntl(file, command, &range);
  } while (result != 0 && errno == EINTR);
  if (command == F_OFD_GETLK) return result != 0 || range.l_type == F_UNLCK;
  return result == 0 || (errno != EAGAIN && errno != EACCES);
}
bool lock_exclusively(int file) { return lock(file, F_OFD_SETLK, F_WRLCK); }

// A copy of a run shares the link to its checkpoint.dir. Returns the original's folder, or "".
std::string original_with_same_checkpoints(const std::string& folder) {
  std::istringstream lines(read_regular_file(lock_in(folder)));
  std::string run_id, original;
  if (!std::getline(lines, run_id) || !std::getline(lines, original) || original.empty()) return "";
  std::error_code error;
  const bool shares = fs::equivalent(original + "/checkpoints", folder + "/checkpoints", error);
  return shares && !fs::equivalent(original, folder, error) ? original : "";
}

// A run may have been killed before it wrote any result.
bool is_run(const std::string& folder) { return was_run_in(folder) || has_run(folder); }

std::string still_running_text(const std::string& folder) {
  return "the run in " + folder + " is still running: wait until it has ended, or stop it";
}

std::string occupied_text(const std::string& folder) {
  return "there is a run in " + folder +
         " already: continue it with `train --resume`, or choose another folder with --out";
}

[[noreturn]] void throw_cannot_write(const std::string& path, int error) {
  throw DiskError("cannot write " + path + ": " + error_text(error), error);
}

}  // namespace

RunFolder::RunFolder(std::string path) : path_(std::move(path)) {}

RunFolder::RunFolder(RunFolder&& other) noexcept
    : path_(std::move(other.path_)),
      run_id_(std::move(other.run_id_)),
      lock_(std::exchange(other.lock_, -1)),
      created_(other.created_),
      preexisting_(std::move(other.preexisting_)) {}

RunFolder::~RunFolder() {
  if (lock_ < 0) return;
  const bool is_numbered = number_of(path_) > 0;
  if (!has_run(path_) && lock_exclusively(lock_)) {
    std::error_code ignored;
    for (const char* name : kInitialFiles) {
      if (!preexisting_.contains(name)) fs::remove(path_ + name, ignored);
    }
    if (was_made_here(fleet_folder_in(path_))) fs::remove_all(fleet_folder_in(path_), ignored);
    fs::remove_all(logs_folder_in(path_), ignored);
    remove_job_of_run(path_);
    remove_record_and_report(path_);
    fs::remove(lock_in(path_), ignored);
    if (created_ || is_numbered) fs::remove(path_, ignored);
    if (is_numbered) link_latest(folder_of(path_));
  }
  ::close(lock_);
}

// Creates the folder if necessary and locks it exclusively. Returns false if other processes hold
// the lock, in which case this process shares it with them if `wait` is set.
bool RunFolder::open(bool wait) {
  check_run_folder(path_);
  for (;;) {
    std::error_code error;
    created_ = fs::create_directories(path_, error) || created_;
    if (error)
      throw DiskError("cannot make the folder " + path_ + ": " + error.message(), error.value());
    const std::string file = lock_in(path_);
    lock_ = ::open(file.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0666);
    if (lock_ < 0 && errno == ENOENT) continue;  // another process is removing the folder
    if (lock_ < 0) throw_cannot_write(file, errno);
    const bool is_exclusive = lock_exclusively(lock_);
    if (!is_exclusive && wait) lock(lock_, F_OFD_SETLKW, F_RDLCK);
    struct stat opened_file{};
    struct stat file_at_path{};
    const bool is_same_file = ::fstat(lock_, &opened_file) == 0 &&
                              ::stat(file.c_str(), &file_at_path) == 0 &&
                              opened_file.st_ino == file_at_path.st_ino;
    char text[64];
    const ssize_t size = ::pread(lock_, text, sizeof text, 0);
    try {
      run_id_ = run_id_in({text, static_cast<size_t>(std::max<ssize_t>(size, 0))}, file);
    } catch (const Error&) {
      ::close(std::exchange(lock_, -1));  // keeps the destructor from deleting the file
      throw;
    }
    for (const char* name : kInitialFiles) {
      if (is_exclusive && is_there(path_ + name)) preexisting_.insert(name);
    }
    if (is_same_file && (is_exclusive || wait)) return is_exclusive;
    ::close(std::exchange(lock_, -1));
    if (is_same_file) return false;
  }
}

// Writes the run id and the folder's path into the lock file, each on a line of its own, and
// downgrades the lock to shared. REQUIRES: the lock is held exclusively.
void RunFolder::write_id_and_share(const std::string& run_id) {
  std::error_code ignored;
  const std::string text = run_id + "\n" + fs::canonical(path_, ignored).string() + "\n";
  if (text != read_regular_file(lock_in(path_)) &&
      (::pwrite(lock_, text.data(), text.size(), 0) < 0 ||
       ::ftruncate(lock_, static_cast<off_t>(text.size())) != 0 || ::fsync(lock_) != 0)) {
    const int error = errno;
    throw_cannot_write(lock_in(path_), error);
  }
  run_id_ = run_id;
  lock(lock_, F_OFD_SETLK, F_RDLCK);
}

RunFolder RunFolder::next(const std::string& runs, const std::string& run_id) {
  std::error_code error;  // join() reports a failure
  fs::create_directories(runs, error);
  uint32_t number = newest_in(runs) + 1;
  // Creating a folder succeeds for only one process, even on a file system without locks.
  while (!error && !fs::create_directory(numbered(runs, number), error) && !error) ++number;
  return join(numbered(runs, number), run_id.empty() ? new_run_id() : run_id);
}

RunFolder RunFolder::begin(const std::string& folder) {
  if (has_run(folder) && !is_alive(folder)) throw Error(occupied_text(folder));
  RunFolder run(folder);
  if (!run.open(false)) throw Error(still_running_text(folder));
  run.write_id_and_share(new_run_id());
  return run;
}

RunFolder RunFolder::resume(const std::string& folder) {
  if (const std::string original = original_with_same_checkpoints(folder); !original.empty()) {
    throw Error(fmt::format("{0} is a copy of {1} and has no checkpoints of its own; continue in a "
                            "new run with --resume {0} --out FOLDER",
                            folder, original),
                ErrorCode::incompatible);
  }
  RunFolder run(folder);
  for (int attempts = 0; !run.open(false); ++attempts) {
    if (attempts == kLockAttempts) throw Error(still_running_text(folder));
    std::this_thread::sleep_for(kLockPoll);
  }
  run.write_id_and_share(run.run_id_.empty() ? new_run_id() : run.run_id_);
  return run;
}

RunFolder RunFolder::join(const std::string& folder, const std::string& run_id) {
  for (std::string path = folder;;) {
    RunFolder run(path);
    const bool is_exclusive = run.open(true);
    const uint32_t number = number_of(path);
    const bool is_free = is_exclusive && !has_run(path);
    if (is_exclusive && (is_free || run.run_id_ == run_id)) run.write_id_and_share(run_id);
    if (run.run_id_ == run_id) {
      if (number > 0) link_latest(folder_of(path));
      return run;
    }
    if (number == 0) throw Error(occupied_text(path));
    path = numbered(folder_of(path), number + 1);
  }
}

void RunFolder::remove(const std::string& folder) {
  if (!was_run_in(folder)) throw Error("there is no run in " + folder);
  RunFolder run(folder);
  if (!run.open(false)) throw Error(still_running_text(folder));
  run.created_ = true;
  run.preexisting_.clear();
  const std::string checkpoints = folder + "/checkpoints";
  std::error_code error;
  if (!original_with_same_checkpoints(folder).empty()) fs::remove(checkpoints, error);  // the link
  if (error) throw Error("cannot delete " + checkpoints + ": " + error.message());
  for (const CheckpointPlace& checkpoint : checkpoints_in(checkpoints)) {
    remove_checkpoint(checkpoint.path, disk());
    if (has_manifest(checkpoint.path)) {
      throw Error("cannot delete " + checkpoint.path + "; check that the folder is writable");
    }
  }
  if (is_link(checkpoints)) ::rmdir(fs::canonical(checkpoints, error).c_str());  // if empty
  for (const std::string& file : files_of_run(folder)) {
    fs::remove(file, error);
    if (error) throw Error("cannot delete " + file + ": " + error.message());
  }
  fs::remove_all(fleet_folder_in(folder), error);
  for (const char* name : {"model", "export", kLogsFolder})
    fs::remove(folder + "/" + name, error);  // if empty
}

std::string fleet_folder_in(const std::string& folder) { return folder + "/.fleet"; }

std::string logs_folder_in(const std::string& folder) { return folder + "/" + kLogsFolder; }

bool has_open_attempt(const std::string& folder) {
  return was_made_here(fleet_folder_in(folder)) && is_there(fleet_folder_in(folder) + "/attempt");
}

bool has_run(const std::string& folder) {
  std::error_code error;
  const auto epochs = fs::file_size(folder + "/metrics.jsonl", error);
  return (!error && epochs > 0) || is_there(folder + "/summary.json") || has_model(folder) ||
         has_checkpoint(folder) || has_open_attempt(folder);
}

bool is_alive(const std::string& folder) {
  const int file = open_regular_file(lock_in(folder), O_RDONLY);
  if (file < 0) return false;
  const bool free = lock(file, F_OFD_GETLK, F_WRLCK);
  ::close(file);
  return !free;
}

uint64_t size_of(const std::string& path) {
  uint64_t bytes = 0;
  // A live run may delete files meanwhile.
  std::error_code error;
  const auto add = [&](const fs::path& file) {
    const uint64_t size = is_regular_file(file.string()) ? fs::file_size(file, error) : 0;
    if (!error) bytes += size;
  };
  add(path);
  fs::recursive_directory_iterator at(path, error);
  for (; at != fs::recursive_directory_iterator(); at.increment(error)) add(at->path());
  return bytes;
}

uint64_t size_of_run(const std::string& folder) {
  check_run_folder(folder);
  const bool has_own_checkpoints = original_with_same_checkpoints(folder).empty();
  uint64_t bytes = has_own_checkpoints ? size_of(folder + "/checkpoints/") : 0;
  for (const std::string& file : files_of_run(folder)) bytes += size_of(file);
  return bytes;
}

std::vector<std::string> runs_in(const std::string& folder) {
  const std::string entry = folder.substr(0, folder.find_last_not_of('/') + 1);
  std::error_code error;
  // The folder may be a link such as runs/NAME/latest.
  const fs::path target = fs::read_symlink(entry, error);
  if (is_run_beside_link(target)) {
    const std::string latest = numbered(folder_of(entry), number_of(target));
    return is_link(latest) ? std::vector<std::string>() : runs_in(latest);
  }
  // Hemiola creates these entries, so the user has not chosen where such a link leads.
  if (!error && (fs::path(entry).filename() == "latest" || number_of(entry) > 0)) {
    throw Error(entry + " is a symbolic link to " + target.string() +
                ", outside of its job's folder; name that run directly if you mean it");
  }
  std::vector<std::string> runs;
  for (const uint32_t n : numbers_in(folder)) runs.push_back(numbered(folder, n));
  std::erase_if(runs, is_link);  // a link could lead to any other run
  runs.push_back(folder);
  std::erase_if(runs, [](const std::string& run) { return !is_run(run); });
  return runs;
}

std::vector<std::string> places_named(const std::string& name) {
  const std::string first_component = name.substr(0, name.find('/'));
  const bool is_path = first_component == "." || first_component == ".." || name.starts_with('/');
  if (is_path) return {name};
  return {std::string(kRuns) + "/" + name, name};
}

std::string resolve_run(const std::string& name,
                        const std::function<bool(const std::string&)>& fits) {
  std::string newest;
  for (const std::string& place : places_named(name)) {
    for (const std::string& run : runs_in(place)) {
      if (fits(run)) return run;
      if (newest.empty()) newest = run;
    }
  }
  return newest.empty() ? name : newest;
}

bool has_model(const std::string& folder) { return has_manifest(folder + "/model"); }

bool has_trained_model(const std::string& folder) {
  std::error_code error;
  return has_model(folder) && fs::file_size(folder + "/metrics.jsonl", error) > 0 && !error;
}

bool has_checkpoint(const std::string& folder) {
  return has_checkpoint_since(folder + "/checkpoints", 0);
}

}  // namespace hemiola
