#include "models/linear/blocks.h"

#include <algorithm>

namespace hemiola {

ExampleBlocks::ExampleBlocks(size_t examples, size_t run_length, size_t wanted)
    : examples_(examples),
      run_length_(run_length),
      runs_((examples + run_length - 1) / run_length),
      count_(static_cast<uint32_t>(std::max<size_t>(1, std::min(wanted, runs_)))) {}

BlockPlan ExampleBlocks::plan() const {
  BlockPlan plan;
  for (uint32_t b = 0; b < count_; ++b) {
    size_t examples = (runs_ - b + count_ - 1) / count_ * run_length_;
    // The last run may be short.
    if ((runs_ - 1) % count_ == b) examples -= runs_ * run_length_ - examples_;
    plan.blocks.push_back({static_cast<uint32_t>(examples)});
  }
  return plan;
}

std::vector<SparseExamples::Rows> ExampleBlocks::runs_of(uint32_t block) const {
  std::vector<SparseExamples::Rows> runs;
  for (size_t begin = block * run_length_; begin < examples_; begin += count_ * run_length_) {
    runs.push_back({begin, std::min(examples_, begin + run_length_)});
  }
  return runs;
}

std::vector<uint32_t> ExampleBlocks::examples_in(
    const std::vector<SparseExamples::Rows>& runs) const {
  std::vector<uint32_t> examples;
  examples.reserve(runs.size() * run_length_);
  for (const auto& [begin, end] : runs) {
    for (size_t e = begin; e < end; ++e) examples.push_back(static_cast<uint32_t>(e));
  }
  return examples;
}

}  // namespace hemiola
