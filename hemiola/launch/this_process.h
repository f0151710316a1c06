// What the operating system knows about this process and its machine.
#pragma once

#include <time.h>

#include <cstdint>
#include <string>

namespace hemiola {

double process_cpu_seconds();  // of all threads, in the kernel too
double thread_cpu_seconds();   // of the calling thread
double resident_bytes();
uint32_t usable_cores();
std::string host_name();
double unix_time();  // in seconds

// Kills this process with SIGKILL after some time, unless it is destroyed first. It injects a
// fault.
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
