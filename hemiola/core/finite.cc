#include "hemiola/core/finite.h"

#include <cstdint>
#include <cstring>

#include "hemiola/unstable/kernels/vec.h"

namespace hemiola {

NonFiniteValue::NonFiniteValue()
    : Error(
          "training diverged: this node has computed a parameter that is NaN or infinite, which is "
          "neither shared nor saved; lower the learning rate (train.learning_rate), or look for "
          "extreme values in the data",
          ErrorCode::diverged) {}

void require_finite(std::span<const float> values) {
  if (!vec().all_finite(values.data(), values.size())) throw NonFiniteValue();
}

// Checks four values at a time. Adding 1 to an exponent overflows into the sign bit only if all its
// bits are set.
void require_finite_bf16(std::span<const std::byte> values) {
  constexpr uint64_t kEachLane = 0x0001'0001'0001'0001;
  uint64_t signs = 0;
  const auto accumulate = [&](size_t at, size_t bytes) {
    uint64_t four = 0;
    std::memcpy(&four, values.data() + at, bytes);
    signs |= (four & 0x7f80 * kEachLane) + 0x0080 * kEachLane;
  };
  size_t at = 0;
  for (; at + sizeof(uint64_t) <= values.size(); at += sizeof(uint64_t))
    accumulate(at, sizeof(uint64_t));
  if (at < values.size()) accumulate(at, values.size() - at);
  if ((signs & 0x8000 * kEachLane) != 0) throw NonFiniteValue();
}

}  // namespace hemiola
