#include "hemiola/net/poller.h"

#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/failure_text.h"

namespace hemiola::net {
namespace {

constexpr int64_t kNanosecondsPerSecond = 1'000'000'000;

void update_epoll(const Fd& epoll, int operation, int fd, uint64_t token, uint32_t events) {
  epoll_event event{};
  event.events = events;
  event.data.u64 = token;
  HEMIOLA_CHECK(::epoll_ctl(epoll.get(), operation, fd, &event) == 0);
}

// The counter is never read: in edge-triggered mode each write is an event.
void signal_eventfd(const Fd& counter) {
  const uint64_t one = 1;
  [[maybe_unused]] const ssize_t written = ::write(counter.get(), &one, sizeof(one));
}

int64_t monotonic_ns() {
  timespec now{};
  ::clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * kNanosecondsPerSecond + now.tv_nsec;
}

}  // namespace

Poller::Poller()
    : start_ns_(monotonic_ns()),
      inner_epoll_(::epoll_create1(EPOLL_CLOEXEC)),
      gate_(::epoll_create1(EPOLL_CLOEXEC)),
      loop_kick_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)),
      driver_kick_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)),
      timer_(::timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK)) {
  if (!inner_epoll_ || !gate_ || !loop_kick_ || !driver_kick_ || !timer_) {
    throw Error("cannot open more files: " + errno_text(errno));
  }
  add(driver_kick_.get(), kKick, EPOLLIN);
  add(timer_.get(), kTimer, EPOLLIN);
  update_epoll(gate_, EPOLL_CTL_ADD, loop_kick_.get(), kKick, EPOLLIN | EPOLLET);
  update_epoll(gate_, EPOLL_CTL_ADD, inner_epoll_.get(), 0, EPOLLIN);
}

void Poller::add(int fd, uint64_t token, uint32_t events) {
  update_epoll(inner_epoll_, EPOLL_CTL_ADD, fd, token, events | EPOLLET);
}

void Poller::change(int fd, uint64_t token, uint32_t events) {
  update_epoll(inner_epoll_, EPOLL_CTL_MOD, fd, token, events | EPOLLET);
}

size_t Poller::wait(std::span<epoll_event> events, int timeout_ms) {
  const int count =
      ::epoll_wait(inner_epoll_.get(), events.data(), static_cast<int>(events.size()), timeout_ms);
  return count > 0 ? static_cast<size_t>(count) : 0;
}

void Poller::wait_at_gate(int timeout_ms) {
  std::array<epoll_event, 2> events;
  ::epoll_wait(gate_.get(), events.data(), static_cast<int>(events.size()), timeout_ms);
}

void Poller::open_gate(bool open) {
  if (open == open_) return;
  open_ = open;
  update_epoll(gate_, EPOLL_CTL_MOD, inner_epoll_.get(), 0, open ? EPOLLIN : 0u);
}

void Poller::kick_loop() const { signal_eventfd(loop_kick_); }
void Poller::kick_driver() const { signal_eventfd(driver_kick_); }

void Poller::arm(Instant when) {
  const int64_t at = std::max<int64_t>(start_ns_ + std::max<int64_t>(when.ns, 0), 1);
  itimerspec spec{};
  spec.it_value.tv_sec = at / kNanosecondsPerSecond;
  spec.it_value.tv_nsec = at % kNanosecondsPerSecond;
  HEMIOLA_CHECK(::timerfd_settime(timer_.get(), TFD_TIMER_ABSTIME, &spec, nullptr) == 0);
}

Instant Poller::now() const { return Instant{monotonic_ns() - start_ns_}; }

}  // namespace hemiola::net
