// The units to which a compressed step rounds its gradients.
//
// All nodes round to the same grid, with a dither that depends only on the step and the
// micro-batch. The sum is thus exact in small integers, whoever adds what. This is IntSGD
// (Mishchenko et al., 2022), applied to micro-batches instead of workers.
//
// Each block of a tensor has its own unit, a power of two that follows the block's mean magnitude
// in the last two results. It follows the smaller one, because a unit that is too fine only costs
// bytes. These magnitudes are replicated state: they change at the commit, and go wherever the
// model goes. Like Exponent, they are biased; 0 means unknown.
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>
#include <span>
#include <vector>

#include "hemiola/steps/grid_kernels.h"
#include "hemiola/steps/messages.h"
#include "hemiola/steps/options.h"

namespace hemiola::steps {

constexpr size_t blocks_for(size_t values) { return (values + kBlockValues - 1) / kBlockValues; }

// REQUIRES: the result is a normal float.
constexpr float power_of_two(int exponent) {
  return std::bit_cast<float>(static_cast<uint32_t>(exponent + 127) << 23);
}

// Numbers that are spread evenly and strictly within +-1/2, so zero is rounded to zero. A block may
// be read beyond the end.
std::span<const float> dither_table();
// Where a tensor's dither begins in that table, which repeats. Micro-batches 2 k and 2 k + 1 get
// opposite ones, which halves the variance of the rounding.
size_t dither_phase(uint64_t step, uint32_t micro_batch, size_t tensor);
inline constexpr uint32_t kDitherOfResult = UINT32_MAX;  // in place of a micro-batch

class RoundingGrid {
 public:
  explicit RoundingGrid(const Options& options);

  // Whether the tensor is rounded. Plain sums are not, nor tensors that are smaller than a block.
  bool covers(size_t tensor) const { return starts_[tensor + 1] > starts_[tensor]; }
  size_t blocks() const { return starts_.back(); }
  size_t first_block(size_t tensor) const { return starts_[tensor]; }

  // The unbiased exponents of a tensor's units. They are valid until the next commit.
  struct Units {
    const uint8_t* expected;
    int term_offset, total_offset, finest;

    int of_terms(size_t block) const {
      return std::clamp(expected[block] + term_offset, finest, 126);
    }
    int of_total(size_t block, uint8_t magnitude) const {
      return std::max(magnitude + total_offset, of_terms(block));
    }
  };
  Units units(size_t tensor, const OpenStep& open, uint32_t terms) const;
  // Whether the gradient is so much smaller than expected that the step must be repeated. The
  // repetition's Range says by how much the units shrink.
  bool has_fallen(size_t tensor, Exponent largest, const OpenStep& open) const;

  // `magnitudes` are those of the blocks of the step's total.
  void commit(std::span<const uint8_t> magnitudes, const StepOutcome& outcome);
  // How many blocks of the last step's result were not zero.
  size_t blocks_in_use() const { return blocks_in_use_; }

  const Bytes& state() const { return state_; }
  // Throws Error if the size is wrong.
  void load(std::span<const std::byte> state);

 private:
  // For each block, and then for each tensor's largest value. In the state, the smaller of the last
  // two magnitudes are followed by the last ones.
  size_t entries() const { return blocks() + starts_.size() - 1; }
  const uint8_t* expected() const { return reinterpret_cast<const uint8_t*>(state_.data()); }

  const int bits_;
  std::vector<size_t> starts_;  // the first block of each tensor, and the end of the last one
  Bytes state_;
  size_t blocks_in_use_ = 0;
};

}  // namespace hemiola::steps
