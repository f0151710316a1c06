// Decides whether a worker thread that waits for an answer from another node polls (spins) before
// it sleeps. By default, polling lasts up to 20 microseconds.
//
// Sleeping and being woken costs the waiting process and the answering one a few microseconds, and
// tens of microseconds on an idle core, which is often more than the answer takes. But polling
// without success wastes the whole polling time. After four unsuccessful polls in a row, a worker
// therefore polls only at every 32nd wait.
#pragma once

#include <cstdint>

namespace hemiola::net {

class SpinPolicy {
 public:
  // Call this before each wait.
  bool should_spin() { return failures_ < kMaxFailures || ++skipped_ % kRetryEvery == 0; }
  // Call this after polling. `succeeded` says whether the answer or another event arrived.
  void record_spin(bool succeeded) { failures_ = succeeded ? 0 : failures_ + 1; }

 private:
  static constexpr uint32_t kMaxFailures = 4;
  static constexpr uint32_t kRetryEvery = 32;

  uint32_t failures_ = 0;  // unsuccessful polls in a row
  uint32_t skipped_ = 0;   // waits that began with kMaxFailures or more failures
};

}  // namespace hemiola::net
