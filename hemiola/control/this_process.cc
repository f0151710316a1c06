#include "hemiola/control/this_process.h"

#include <sched.h>
#include <signal.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <fstream>
#include <sstream>

#include "hemiola/core/types.h"
#include "hemiola/error.h"
#include "hemiola/unstable/core/text/failure_text.h"
#include "hemiola/unstable/io/untrusted.h"

namespace hemiola {
namespace {

double seconds_on(clockid_t clock) {
  timespec time{};
  ::clock_gettime(clock, &time);
  return static_cast<double>(time.tv_sec) + 1e-9 * static_cast<double>(time.tv_nsec);
}

}  // namespace

double process_cpu_seconds() { return seconds_on(CLOCK_PROCESS_CPUTIME_ID); }

double thread_cpu_seconds() { return seconds_on(CLOCK_THREAD_CPUTIME_ID); }
double unix_time() { return seconds_on(CLOCK_REALTIME); }

Instant steady_now() { return Instant{} + seconds(seconds_on(CLOCK_MONOTONIC)); }

uint64_t random_id() {
  uint64_t value = 0;
  if (::getrandom(&value, sizeof value, 0) == ssize_t{sizeof value}) return value | 1;
  throw Error("cannot generate a random number: " + errno_text(errno));
}

double resident_bytes() {
  double all_pages = 0, resident_pages = 0;
  std::ifstream("/proc/self/statm") >> all_pages >> resident_pages;
  return resident_pages * static_cast<double>(::sysconf(_SC_PAGESIZE));
}

uint32_t usable_cores() {
  cpu_set_t cores;
  return ::sched_getaffinity(0, sizeof cores, &cores) == 0
             ? static_cast<uint32_t>(CPU_COUNT(&cores))
             : 0;
}

double process_age() {
  constexpr int kFieldsBeforeStart = 19;  // after the name, which may contain spaces
  std::string text;
  std::getline(std::ifstream("/proc/self/stat"), text);
  std::istringstream fields(text.substr(text.rfind(')') + 1));
  for (int i = 0; i < kFieldsBeforeStart; ++i) fields >> text;
  double start = 0;
  if (!(fields >> start)) return 0;
  return seconds_on(CLOCK_BOOTTIME) - start / static_cast<double>(::sysconf(_SC_CLK_TCK));
}

// Not to the hard limit, which may be a billion, because some programs close each descriptor.
void raise_limit_of_open_files() {
  rlimit limit{};
  ::getrlimit(RLIMIT_NOFILE, &limit);
  limit.rlim_cur = std::clamp<rlim_t>(1 << 16, limit.rlim_cur, limit.rlim_max);
  ::setrlimit(RLIMIT_NOFILE, &limit);
}

void request_stack_trace() {
  const int signal = SIGRTMAX - 1;
  struct sigaction action{};
  if (::sigaction(signal, nullptr, &action) == 0 && action.sa_handler != SIG_DFL) ::raise(signal);
}

std::string host_name() {
  char name[256] = {};
  ::gethostname(name, sizeof name - 1);
  return name;
}

// On a terminal this first erases the current line, which may hold a node's progress display.
void print_notice(const std::string& line) {
  std::fprintf(stderr, "%shemiola: %s\n", ::isatty(STDERR_FILENO) == 1 ? "\r\x1b[K" : "",
               replace_control_characters(line).c_str());
}

InterceptedSignals::InterceptedSignals() {
  ::signal(SIGCHLD, SIG_DFL);  // if it were ignored, the children's exit statuses would be lost
  const sigset_t set = net::stop_signal_set();
  ::sigprocmask(SIG_BLOCK, &set, nullptr);
  fd_ = net::Fd(::signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK));
  if (!fd_) throw Error("cannot wait for signals: " + errno_text(errno));
}

bool InterceptedSignals::update() {
  using enum net::SignalTimes::Occurrence;
  const int before = first_;
  for (signalfd_siginfo info; ::read(fd_.get(), &info, sizeof info) == sizeof info;) {
    has_second_ = times_.classify(std::chrono::steady_clock::now()) == second || has_second_;
    if (first_ == 0) first_ = static_cast<int>(info.ssi_signo);
  }
  return first_ != before;
}

KillTimer::KillTimer(double seconds) {
  sigevent event{};
  event.sigev_notify = SIGEV_SIGNAL;
  event.sigev_signo = SIGKILL;
  if (::timer_create(CLOCK_MONOTONIC, &event, &timer_) != 0) {
    throw Error("cannot make the timer that kills this node: " + errno_text(errno));
  }
  constexpr int64_t kSecond = 1'000'000'000;
  const int64_t ns = hemiola::seconds(seconds).ns + 1;  // 0 would turn the timer off
  const itimerspec when{.it_value = {ns / kSecond, ns % kSecond}};
  ::timer_settime(timer_, 0, &when, nullptr);
}

}  // namespace hemiola
