// Decides whether a worker that waits for an answer spins before it sleeps. Sleeping and being
// woken costs up to tens of microseconds, often more than the answer takes. But a spin without
// success is wasted, so after several in a row the worker tries only occasionally.
#pragma once

#include <cstdint>

namespace hemiola::net {

class SpinPolicy {
 public:
  // Call this before each wait.
  bool should_spin() { return failures_ < kMaxFailures || ++skipped_ % kRetryEvery == 0; }
  // `succeeded` says whether any event arrived during the spin.
  void record_spin(bool succeeded) { failures_ = succeeded ? 0 : failures_ + 1; }

 private:
  static constexpr uint32_t kMaxFailures = 4;
  static constexpr uint32_t kRetryEvery = 32;

  uint32_t failures_ = 0;  // unsuccessful polls in a row
  uint32_t skipped_ = 0;   // waits that began with kMaxFailures or more failures
};

}  // namespace hemiola::net
