#include "hemiola/steps/grid.h"

#include <bit>
#include <cmath>
#include <utility>

#include "hemiola/core/random.h"
#include "hemiola/error.h"

namespace hemiola::steps {
namespace {

constexpr size_t kDitherPeriod = 1 << 16;
// A block's mean magnitude is 2^(bits - kBitsAboveMean) to twice that many units.
constexpr int kBitsAboveMean = 4;
// With this or any coarser unit, it makes no difference whether a machine flushes denormals.
constexpr int kFinestUnit = -80;
// A step is repeated if a tensor's largest value is this many powers of two below the expected one.
constexpr int kSuddenFall = 4;

// Independent terms add up to the square root of their number.
int log2_of_growth(uint32_t terms) { return static_cast<int>(std::bit_width(terms - 1)) / 2; }

std::vector<float> shuffled_dither() {
  constexpr size_t kHalf = kDitherPeriod / 2;
  std::vector<float> table(kDitherPeriod + kBlockValues);
  for (size_t i = 0; i < kHalf; ++i) {
    table[i] = (static_cast<float>(i) + 0.5F) / kHalf - 0.5F;
    std::swap(table[i], table[mix(i) % (i + 1)]);
  }
  for (size_t i = kHalf; i < table.size(); ++i) table[i] = -table[i - kHalf];
  return table;
}

}  // namespace

std::span<const float> dither_table() {
  static const std::vector<float> table = shuffled_dither();
  return {table.data(), kDitherPeriod};
}

size_t dither_phase(uint64_t step, uint32_t micro_batch, size_t tensor) {
  return (mix(step, micro_batch / 2, tensor) + micro_batch % 2 * (kDitherPeriod / 2)) %
         kDitherPeriod;
}

RoundingGrid::RoundingGrid(const Options& options)
    : bits_(static_cast<int>(options.bits)), starts_{0} {
  for (const SummedTensor& tensor : options.tensors) {
    const bool is_covered = bits_ > 0 && tensor.averaged && tensor.size >= kBlockValues;
    starts_.push_back(blocks() + (is_covered ? blocks_for(tensor.size) : 0));
  }
  if (blocks() > 0) state_ = Bytes::copy_of(std::vector<std::byte>(2 * entries()));
}

RoundingGrid::Units RoundingGrid::units(size_t tensor, const OpenStep& open, uint32_t terms) const {
  const Range range = open.ranges[tensor];
  // The range of a repetition is around the largest value of the first attempt.
  const int largest = range.limit - Range::kHeadroom;
  const int fall = open.repeats > 0 ? std::max(expected()[blocks() + tensor] - largest, 0) : 0;
  const int offset = kBitsAboveMean - bits_ - 127;
  // The magnitudes of a whole block must fit into the range.
  const int finest = std::ilogb(range.unit(terms) * kBlockValues);
  return {expected() + first_block(tensor), offset - fall, offset, std::max(finest, kFinestUnit)};
}

bool RoundingGrid::has_fallen(size_t tensor, Exponent largest, const OpenStep& open) const {
  return covers(tensor) && open.repeats == 0 && has_sum(largest) && largest != kAllZero &&
         largest + kSuddenFall <= expected()[blocks() + tensor];
}

void RoundingGrid::commit(std::span<const uint8_t> magnitudes, const StepOutcome& outcome) {
  if (blocks() == 0) return;
  MutableBytes next(state_.size());
  std::ranges::copy(state_.span(), next.data());
  auto* const smaller = reinterpret_cast<uint8_t*>(next.data());
  uint8_t* const last = smaller + entries();
  // Zeros may mean that a block is unused, or that its unit is too coarse.
  const auto remember = [&](size_t entry, int magnitude) {
    const auto now = static_cast<uint8_t>(magnitude > 0 ? magnitude : std::max(last[entry] - 1, 0));
    smaller[entry] = last[entry] > 0 ? std::min(last[entry], now) : now;
    last[entry] = now;
  };
  const int growth = log2_of_growth(outcome.micro_batches);
  blocks_in_use_ = 0;
  for (size_t tensor = 0; tensor < outcome.largest.size(); ++tensor) {
    if (!covers(tensor) || !has_sum(outcome.largest[tensor])) continue;
    remember(blocks() + tensor, outcome.largest[tensor]);
    for (size_t block = starts_[tensor]; block < starts_[tensor + 1]; ++block) {
      remember(block, magnitudes[block] - growth);
      blocks_in_use_ += magnitudes[block] > 0;
    }
  }
  state_ = std::move(next).freeze();
}

void RoundingGrid::load(std::span<const std::byte> state) {
  if (state.size() != state_.size()) {
    throw Error("the checkpoint's grid for sync.compress is damaged; resume from an older one");
  }
  state_ = Bytes::copy_of(state);
}

}  // namespace hemiola::steps
