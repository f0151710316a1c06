#include "hemiola/net/stop_signals.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <mutex>

#include "hemiola/error.h"
#include "hemiola/unstable/core/text/failure_text.h"

namespace hemiola::net {
namespace {

constexpr std::array kStopSignals = {SIGINT, SIGTERM, SIGHUP, SIGUSR1};

struct SignalHandling {
  std::mutex mutex;  // guards changes to this struct; the signal handler does not lock it
  int users = 0;     // the number of StopSignals objects
  // The process that acts on the signals. Any other process with this handler is a helper that it
  // has forked.
  std::atomic<pid_t> node = 0;
  // The pipe is never closed, because a handler may still be running on another thread.
  std::array<int, 2> pipe = {-1, -1};
  std::array<struct sigaction, NSIG> earlier = {};  // the previous handlers, by signal number
};
constinit SignalHandling signal_handling;

// nohup starts a program with SIGHUP ignored, so that it survives the end of its terminal.
bool stays_ignored(int signal) {
  struct sigaction found = {};
  ::sigaction(signal, nullptr, &found);
  return signal == SIGHUP && found.sa_handler == SIG_IGN;
}

void call_earlier_handler(int signal, siginfo_t* info, void* context) {
  const struct sigaction& earlier = signal_handling.earlier[static_cast<size_t>(signal)];
  if (earlier.sa_handler == SIG_IGN) return;
  if (earlier.sa_handler == SIG_DFL) {
    ::sigaction(signal, &earlier, nullptr);
    ::raise(signal);
  } else if (earlier.sa_flags & SA_SIGINFO) {
    earlier.sa_sigaction(signal, info, context);
  } else {
    earlier.sa_handler(signal);
  }
}

void on_stop_signal(int signal, siginfo_t* info, void* context) {
  const int saved_errno = errno;
  const pid_t node = signal_handling.node, self = ::getpid();
  if (self == node) {
    const auto number = static_cast<char>(signal);
    [[maybe_unused]] const auto written = ::write(signal_handling.pipe[1], &number, 1);
  } else if (info->si_pid == node || info->si_pid == self || ::kill(node, 0) != 0) {
    call_earlier_handler(signal, info, context);
  }
  errno = saved_errno;
}

void install_stop_handlers() {
  struct sigaction ours = {};
  ours.sa_sigaction = on_stop_signal;
  ours.sa_flags = SA_SIGINFO | SA_RESTART;
  for (const int signal : kStopSignals) {
    struct sigaction found = {};
    ::sigaction(signal, nullptr, &found);
    if (found.sa_sigaction == on_stop_signal || stays_ignored(signal)) continue;
    signal_handling.earlier[static_cast<size_t>(signal)] = found;
    ::sigaction(signal, &ours, nullptr);
  }
}

}  // namespace

StopSignals::StopSignals() {
  const std::lock_guard lock(signal_handling.mutex);
  if (signal_handling.node != ::getpid()) {  // a forked child must not share its parent's pipe
    if (::pipe2(signal_handling.pipe.data(), O_CLOEXEC | O_NONBLOCK) != 0) {
      throw Error("cannot wait for signals: " + errno_text(errno));
    }
    signal_handling.node = ::getpid();
    signal_handling.users = 0;
  }
  if (signal_handling.users++ > 0) return;
  while (take()) {  // discard signals that were meant for an earlier job
  }
  install_stop_handlers();
}

StopSignals::~StopSignals() {
  const std::lock_guard lock(signal_handling.mutex);
  if (--signal_handling.users > 0) return;
  for (const int signal : kStopSignals) {
    struct sigaction found = {};
    ::sigaction(signal, nullptr, &found);
    if (found.sa_sigaction != on_stop_signal) continue;  // the program has set a newer one
    ::sigaction(signal, &signal_handling.earlier[static_cast<size_t>(signal)], nullptr);
  }
}

int StopSignals::fd() const { return signal_handling.pipe[0]; }

std::optional<int> StopSignals::take() const {
  char number = 0;
  return ::read(fd(), &number, 1) == 1 ? std::optional<int>(number) : std::nullopt;
}

sigset_t stop_signal_set() {
  sigset_t set;
  sigemptyset(&set);
  for (const int signal : kStopSignals) {
    if (!stays_ignored(signal)) sigaddset(&set, signal);
  }
  return set;
}

}  // namespace hemiola::net
