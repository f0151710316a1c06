#include "hemiola/net/leave_requests.h"

#include <poll.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <string_view>
#include <utility>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/failure_text.h"

namespace hemiola::net {
namespace {

constexpr int kInterruptedExitCode = 130;

void print(std::string_view text) {
  [[maybe_unused]] const auto written = ::write(STDERR_FILENO, text.data(), text.size());
}

}  // namespace

LeaveRequests::LeaveRequests(StartedBy started_by, int control)
    : started_by_(started_by), control_(control), stop_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
  if (!stop_) throw Error("cannot wait for signals: " + errno_text(errno));
  signals_.emplace();
  thread_ = std::thread([this] { watch(); });
}

LeaveRequests::~LeaveRequests() {
  const uint64_t one = 1;
  [[maybe_unused]] const auto written = ::write(stop_.get(), &one, sizeof one);
  thread_.join();
}

void LeaveRequests::set_handler(std::function<void(LeaveAsked)> to) {
  const std::lock_guard lock(mutex_);
  listener_ = std::move(to);
  if (const auto asked = std::exchange(waiting_, std::nullopt)) listener_(*asked);
}

void LeaveRequests::finish() {
  set_handler([](const LeaveAsked&) {});
  if (control_ >= 0) ::send(control_, &kFinishing, 1, MSG_NOSIGNAL);
}

void LeaveRequests::watch() {
  // The signals are unblocked in this thread, because all other threads may have blocked them.
  const sigset_t set = stop_signal_set();
  ::pthread_sigmask(SIG_UNBLOCK, &set, nullptr);
  bool open = control_ >= 0;
  for (;;) {
    std::array<pollfd, 3> fds{
        {{signals_->fd(), POLLIN, 0}, {stop_.get(), POLLIN, 0}, {open ? control_ : -1, POLLIN, 0}}};
    ::poll(fds.data(), fds.size(), -1);
    if (fds[1].revents != 0) return;
    if (fds[2].revents != 0) read_commands(open);
    while (const auto signal = signals_->take()) signalled(*signal);
  }
}

void LeaveRequests::read_commands(bool& open) {
  char command = 0;
  const ssize_t n = ::read(control_, &command, 1);
  if (n < 0 && (errno == EINTR || errno == EAGAIN)) return;
  if (n <= 0) ::_exit(1);
  open = command == 'l' || command == 'p' || command == 'e' || command == 'c';
  if (open) request_leave({command == 'e', command == 'l' || command == 'c', command == 'c'});
}

void LeaveRequests::signalled(int signal) {
  const auto occurrence = times_.classify(SignalTimes::Clock::now());
  if (occurrence == SignalTimes::Occurrence::second && started_by_ == StartedBy::user) {
    print("\nhemiola: interrupted\n");
    ::_exit(kInterruptedExitCode);
  }
  if (occurrence == SignalTimes::Occurrence::repeated && started_by_ == StartedBy::user) return;
  request_leave({.whole_job = started_by_ == StartedBy::launcher && signal != SIGTERM});
}

void LeaveRequests::request_leave(LeaveAsked asked) {
  const std::lock_guard lock(mutex_);
  if (!listener_ && started_by_ == StartedBy::launcher) {
    const LeaveAsked earlier = waiting_.value_or(asked);
    waiting_ = {asked.whole_job || earlier.whole_job, asked.may_wait && earlier.may_wait,
                asked.has_lost_launcher || earlier.has_lost_launcher};
    return;
  }
  if (!listener_) {
    print("\nhemiola: interrupted\n");
    ::_exit(kInterruptedExitCode);
  }
  if (started_by_ == StartedBy::user) {
    print(
        "\nhemiola: shutting down gracefully and saving progress; send a second signal to stop "
        "immediately\n");
  }
  listener_(asked);
}

}  // namespace hemiola::net
