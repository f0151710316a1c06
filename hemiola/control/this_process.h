// What the operating system knows about this process and its machine.
#pragma once

#include <time.h>

#include <cstdint>
#include <string>

#include "hemiola/core/types.h"
#include "hemiola/net/leave_requests.h"

namespace hemiola {

double process_cpu_seconds();  // of all threads, including their time in the kernel
double thread_cpu_seconds();
double resident_bytes();
uint32_t usable_cores();  // the cores in this process's CPU affinity mask; 0 if unknown
std::string host_name();
Instant steady_now();
uint64_t random_id();  // never 0
double unix_time();    // in seconds
double process_age();  // in seconds; 0 if unknown

void raise_limit_of_open_files();

// Raises SIGRTMAX - 1 if it has a handler. That of the Python package prints all threads' stacks.
void request_stack_trace();

// Prints "hemiola: LINE" on standard error, without control characters: it may quote a peer.
void print_notice(const std::string& line);

// Blocks SIGINT, SIGTERM, SIGHUP and SIGUSR1 for good, so that a process that has children can
// handle them in its poll loop.
class InterceptedSignals {
 public:
  // Throws Error.
  InterceptedSignals();

  int fd() const { return fd_.get(); }
  // Returns true once, at the first signal.
  bool update();
  int first() const { return first_; }  // 0: none yet
  bool has_second() const { return has_second_; }

 private:
  net::Fd fd_;
  net::SignalTimes times_;
  int first_ = 0;
  bool has_second_ = false;
};

// Kills this process with SIGKILL after `seconds`, unless the timer is destroyed first.
class KillTimer {
 public:
  // Throws Error if the system has no timer to spare.
  explicit KillTimer(double seconds);
  ~KillTimer() { ::timer_delete(timer_); }
  KillTimer(const KillTimer&) = delete;
  KillTimer& operator=(const KillTimer&) = delete;

 private:
  timer_t timer_{};
};

}  // namespace hemiola
