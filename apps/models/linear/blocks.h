// How the training examples of a linear model are divided into blocks, which are the units of work
// that workers are assigned.
//
// The examples are cut into *runs* of `run_length` consecutive examples, and run r belongs to block
// r % count(). Each block thus samples the whole data set, so a file that is sorted by label does
// no harm, and yet a block is read in sequential pieces, which matters when the data are on disk.
#pragma once

#include <cstdint>
#include <vector>

#include "data/tabular/libsvm.h"
#include "hemiola/core/block_plan.h"

namespace hemiola {

class ExampleBlocks {
 public:
  // Divides `examples` examples into runs of `run_length`. Makes `wanted` blocks, but at least one,
  // and no more than there are runs.
  ExampleBlocks(size_t examples, size_t run_length, size_t wanted);

  uint32_t count() const { return count_; }
  // Describes the blocks to the scheduler, which assigns them to workers.
  BlockPlan plan() const;
  // The runs of a block, in the order of the data. Each is a range [begin, end) of example numbers.
  std::vector<SparseExamples::Rows> runs_of(uint32_t block) const;
  // The numbers of the examples in `runs`, in that order.
  std::vector<uint32_t> examples_in(const std::vector<SparseExamples::Rows>& runs) const;

 private:
  size_t examples_;
  size_t run_length_;
  size_t runs_;
  uint32_t count_;
};

}  // namespace hemiola
