// The three ways in which Hemiola's code fails.
//
// - A broken invariant is a bug in Hemiola. HEMIOLA_CHECK aborts the process, because its state can
//   no longer be trusted, and the other nodes treat that like any failure of a node.
// - An invalid setting, an invalid file or a misuse of the API throws Error (error.h), whose text
//   says how to correct it.
// - When a worker has to stop in the middle of a blocking call, that call throws JobEnded.
#pragma once

#include <cstdio>
#include <cstdlib>
#include <stdexcept>
#include <string>

#include "hemiola/error.h"

namespace hemiola {

// Unwinds a worker from a blocking call, because the job is over or the membership has changed.
// Training code must let this exception propagate.
class JobEnded : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

[[noreturn]] inline void check_failed(const char* what, const char* file, int line) {
  std::fprintf(stderr, "hemiola: broken invariant: %s (%s:%d)\n", what, file, line);
  std::abort();
}

}  // namespace hemiola

// Like assert, but also checked in release builds.
#define HEMIOLA_CHECK(condition) \
  ((condition) ? (void)0 : ::hemiola::check_failed(#condition, __FILE__, __LINE__))
