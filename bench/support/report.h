// Clocks for benchmarks, and the RESULT lines that bench/run.py reads.
#pragma once

#include <chrono>
#include <cstdio>
#include <ctime>
#include <string>

namespace hemiola::bench {

inline void result(const std::string& name, double value, const char* unit) {
  std::printf("RESULT %s %.4g %s\n", name.c_str(), value, unit);
  std::fflush(stdout);
}

inline double wall_seconds() {
  return std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count();
}

// CPU time of all threads of this process.
inline double cpu_seconds() {
  timespec t{};
  clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
  return static_cast<double>(t.tv_sec) + 1e-9 * static_cast<double>(t.tv_nsec);
}

template <class T>
void do_not_optimize(T& value) {
  asm volatile("" : "+m"(value)::"memory");
}

}  // namespace hemiola::bench
