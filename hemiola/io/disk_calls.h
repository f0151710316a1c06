// The calls that are waiting for a disk. Another thread can tell a disk that hangs from a slow one,
// because on the slow one the oldest call keeps changing.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>

namespace hemiola {

// Thread-safe. It has no lock, which the child of a fork could inherit.
class DiskCalls {
 public:
  // Marks one call. Its work must be bounded, whatever the size of the model.
  class Scope {
   public:
    explicit Scope(DiskCalls& calls = of_this_process()) {
      const uint64_t number = ++calls.count_;
      for (auto& slot : calls.pending_) {
        if (uint64_t none = 0; !slot_ && slot.compare_exchange_strong(none, number)) slot_ = &slot;
      }
    }
    ~Scope() {
      if (slot_) *slot_ = 0;
    }
    Scope(const Scope&) = delete;
    Scope& operator=(const Scope&) = delete;

   private:
    std::atomic<uint64_t>* slot_ = nullptr;  // null if older calls fill all slots
  };

  // Those of disk(), and of the few writers that do not use it.
  static DiskCalls& of_this_process();

  // The number of the oldest pending call, or 0 if there is none.
  uint64_t oldest() const {
    uint64_t least = 0;
    for (const uint64_t number : pending_) {
      if (number != 0 && (least == 0 || number < least)) least = number;
    }
    return least;
  }

 private:
  std::atomic<uint64_t> count_ = 0;
  std::array<std::atomic<uint64_t>, 16> pending_ = {};
};

}  // namespace hemiola
