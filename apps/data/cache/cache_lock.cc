#include "data/cache/cache_lock.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <sstream>

#include "hemiola/unstable/io/file_store.h"
#include "hemiola/unstable/io/untrusted.h"

namespace hemiola {
namespace {

constexpr unsigned kPollUs = 50'000;
constexpr int kPollsBeforeReport = 20;
// Waiting ends after this many polls in which the holder has used no CPU time: 10 s, or 2 s if it
// has been stopped by a signal.
constexpr int kMaxIdlePolls = 200, kStoppedPollWeight = 5;

struct ProcessActivity {
  std::string cpu_time;  // empty if the process is not on this machine
  bool stopped = false;
};

ProcessActivity activity_of(const std::string& process) {
  const std::string stat = text_in("/proc/" + process + "/stat");
  std::istringstream fields(stat.substr(std::min(stat.rfind(')'), stat.size())));
  std::string word, state, user, system;
  fields >> word >> state;
  for (int i = 0; i < 10; ++i) fields >> word;
  fields >> user >> system;
  return {system.empty() ? "" : user + " " + system, state == "T"};
}

}  // namespace

CacheLock::CacheLock(const std::string& path, const std::string& holder_action,
                     const OnProgress& on_progress)
    : file_(open_regular_file(path, O_RDWR | O_CREAT)) {
  held_ = file_ >= 0 && wait(holder_action, on_progress);
  if (!held_) return;
  const std::string pid_line = fmt::format("{}\n", ::getpid());
  [[maybe_unused]] const bool written =
      ::ftruncate(file_, 0) == 0 && ::pwrite(file_, pid_line.data(), pid_line.size(), 0) > 0;
}

CacheLock::~CacheLock() {
  if (file_ >= 0) ::close(file_);
}

// Returns false if the file system has no locks, or if the holder makes no progress.
bool CacheLock::wait(const std::string& holder_action, const OnProgress& on_progress) const {
  std::string previous_cpu_time;
  for (int polls = 0, idle = 0; ::flock(file_, LOCK_EX | LOCK_NB) != 0; ++polls) {
    if (errno != EWOULDBLOCK && errno != EINTR) return false;
    const std::string process = holder(),
                      holder_text = "process " + process + ", which " + holder_action;
    const ProcessActivity activity = activity_of(process);
    const bool is_active = activity.cpu_time.empty() || activity.cpu_time != previous_cpu_time;
    idle = is_active ? 0 : idle + (activity.stopped ? kStoppedPollWeight : 1);
    previous_cpu_time = activity.cpu_time;
    if (polls == kPollsBeforeReport && on_progress) on_progress("waiting for " + holder_text);
    if (idle >= kMaxIdlePolls) {
      if (on_progress)
        on_progress("no longer waiting for " + holder_text + ": it is making no progress");
      return false;
    }
    ::usleep(kPollUs);
  }
  return true;
}

std::string CacheLock::holder() const {
  char text[32];
  const ssize_t size = ::pread(file_, text, sizeof text, 0);
  const std::string all(text, static_cast<size_t>(std::max<ssize_t>(size, 0)));
  return all.substr(0, all.find('\n'));
}

}  // namespace hemiola
