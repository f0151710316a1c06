// Divides the examples of a linear model into blocks. They are cut into *runs* of consecutive
// examples, and run r belongs to block r % count(). A file that is sorted by label thus does no
// harm, and yet a block is read from disk in sequential pieces.
#pragma once

#include <cstdint>
#include <vector>

#include "data/tabular/libsvm.h"
#include "hemiola/core/block_plan.h"

namespace hemiola {

class ExampleBlocks {
 public:
  // Makes `wanted` blocks, but at least one, and no more than there are runs.
  ExampleBlocks(size_t examples, size_t run_length, size_t wanted);

  uint32_t count() const { return count_; }
  BlockPlan plan() const;
  // In the order of the data.
  std::vector<SparseExamples::Rows> runs_of(uint32_t block) const;
  std::vector<uint32_t> examples_in(const std::vector<SparseExamples::Rows>& runs) const;

 private:
  size_t examples_;
  size_t run_length_;
  size_t runs_;
  uint32_t count_;
};

}  // namespace hemiola
