#include "data/cache/cache_lock.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <sstream>

#include "hemiola/io/file_store.h"
#include "hemiola/io/untrusted.h"

namespace hemiola {
namespace {

constexpr unsigned kPollUs = 50'000;
constexpr int kReportAfter = 20;  // polls
// Waiting ends after this many polls in which the holder has used no CPU time: 10 s, or 2 s if it
// has been stopped by a signal.
constexpr int kIdle = 200, kStoppedCounts = 5;

struct Work {
  std::string done;  // its CPU time so far; empty if it is not on this machine
  bool stopped = false;
};

Work work_of(const std::string& process) {
  const std::string stat = text_in("/proc/" + process + "/stat");
  std::istringstream fields(stat.substr(std::min(stat.rfind(')'), stat.size())));
  std::string word, state, user, system;
  fields >> word >> state;
  for (int i = 0; i < 10; ++i) fields >> word;
  fields >> user >> system;
  return {system.empty() ? "" : user + " " + system, state == "T"};
}

}  // namespace

CacheLock::CacheLock(const std::string& path, const std::string& does, const Say& say)
    : file_(open_regular_file(path, O_RDWR | O_CREAT)) {
  held_ = file_ >= 0 && wait(does, say);
  if (!held_) return;
  const std::string own = fmt::format("{}\n", ::getpid());
  [[maybe_unused]] const bool told =
      ::ftruncate(file_, 0) == 0 && ::pwrite(file_, own.data(), own.size(), 0) > 0;
}

CacheLock::~CacheLock() {
  if (file_ >= 0) ::close(file_);
}

// Returns false if the file system has no locks, or if the holder makes no progress.
bool CacheLock::wait(const std::string& does, const Say& say) const {
  std::string before;
  for (int polls = 0, idle = 0; ::flock(file_, LOCK_EX | LOCK_NB) != 0; ++polls) {
    if (errno != EWOULDBLOCK && errno != EINTR) return false;
    const std::string process = holder(), who = "process " + process + ", which " + does;
    const Work work = work_of(process);
    const bool works = work.done.empty() || work.done != before;
    idle = works ? 0 : idle + (work.stopped ? kStoppedCounts : 1);
    before = work.done;
    if (polls == kReportAfter && say) say("waiting for " + who);
    if (idle >= kIdle) {
      if (say) say("no longer waiting for " + who + ": it is stopped");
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
