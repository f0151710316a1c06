#include "models/hot_row_warmup.h"

#include <cmath>

namespace hemiola {
namespace {

// A worker typically misses this many steps of each other worker: the current one, and one whose
// update is on its way through the row's owner.
constexpr float kUnseenSteps = 2;

}  // namespace

HotRowWarmup::HotRowWarmup(std::span<const float> uses, uint64_t steps, uint32_t workers) {
  const float unseen = kUnseenSteps * static_cast<float>(workers - 1);
  for (size_t row = 0; row < uses.size(); ++row) {
    // The probability that a step uses the row. After s steps, it has had s * chance updates.
    const float chance = 1 - std::exp(-uses[row] / static_cast<float>(steps));
    const float concurrent = unseen * chance;
    if (concurrent >= 1) half_rate_steps_[row] = concurrent * concurrent / chance;
  }
}

}  // namespace hemiola
