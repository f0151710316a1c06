// What the operating system knows about this process and its machine.
#pragma once

#include <time.h>

#include <cstdint>
#include <string>

namespace hemiola {

double process_cpu_seconds();  // of all threads, including their time in the kernel
double thread_cpu_seconds();
double resident_bytes();
uint32_t usable_cores();  // the cores in this process's CPU affinity mask; 0 if unknown
std::string host_name();
double unix_time();    // in seconds
double process_age();  // in seconds; 0 if unknown

// Raises SIGRTMAX - 1 if it has a handler. That of the Python package prints all threads' stacks.
void request_stack_trace();

// Prints "hemiola: LINE" on standard error.
void print_notice(const std::string& line);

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
