// Blocks: the units of work that Run::blocks() and Run::for_each_block() assign to workers.
//
// A worker asks for the next block when it is free. If a node fails, its unfinished blocks are
// assigned again. With backups, a block counts as finished only when its updates are on two nodes.
#pragma once

#include <cstdint>
#include <functional>
#include <ranges>
#include <span>
#include <string>
#include <vector>

#include "hemiola/core/metric.h"
#include "hemiola/core/parameters.h"
#include "hemiola/core/work.h"
#include "hemiola/table.h"

namespace hemiola {

// What a loop over blocks is for.
enum class Purpose : uint8_t { training, evaluation };

struct BlockOptions {
  Purpose purpose = Purpose::training;
  // If false, the first block that is neither finished nor assigned is always assigned next.
  bool shuffle = true;
  std::string data = {};  // a short description, which the workers compare
};

namespace runtime {
class BlockLoops;
class Grid;
}  // namespace runtime

// A block of Run::blocks(): a range of consecutive example indices. Use it as
// `for (size_t i : block)`, `block[0]` and `block.size()`.
using Examples = std::ranges::iota_view<size_t, size_t>;

// The result of a loop over blocks. It is the same in all workers, and contains every block exactly
// once, even if the block was repeated after a failure.
struct Totals {
  double examples = 0;  // the number of examples in all blocks
  // sums[i] is the total of all values, such as losses, that were given to Run::add(value, i).
  std::vector<double> sums;

  double operator[](size_t which) const { return which < sums.size() ? sums[which] : 0; }
};

// The rows of one partition, in the engine's own memory. rows[i] is the row with the key i *
// TableShape::partitions + (number of this partition). The pointers are valid until the next
// Run::step().
class PartitionRows {
 public:
  float* operator[](size_t i) const { return base_ ? base_ + i * stride_ : scattered_[i]; }

 private:
  friend class runtime::Grid;

  float* base_ = nullptr;
  size_t stride_ = 0;              // the floats from one row to the next
  std::vector<float*> scattered_;  // used if the rows are not in one array
};

// A block of Run::for_each_block(), which gives pointers to rows instead of copies.
class Block {
 public:
  // The block's position in BlockPlan::blocks.
  uint32_t index() const { return work_.block; }
  // More about this block: its epoch, and the blocks that this worker will get next.
  const Work& work() const { return work_; }

  // Gives pointers to the rows of any table. Do not write through them to a table with
  // TableShape::exactly_once, because a repeated block would count twice. Under "rotate" on several
  // nodes, a key stands for a whole partition, so use partition() or Table::pull().
  Parameters& parameters() const { return parameters_; }
  // Returns this block's partition of `table`, for writing. The plan must come from Run::grid().
  PartitionRows partition(const Table& table) const;

  // Reports how many examples the block had, if the plan gives a different number.
  void set_examples(double examples) { examples_ = examples; }

 private:
  friend class runtime::BlockLoops;
  Block(const runtime::Grid& grid, Parameters& parameters, const Work& work, double examples)
      : grid_(grid), parameters_(parameters), work_(work), examples_(examples) {}

  const runtime::Grid& grid_;
  Parameters& parameters_;
  Work work_;
  double examples_;
};

// How a model is evaluated. The evaluation is cut into parts, which are assigned to workers like
// blocks. Every part gives some numbers, and the metrics are computed from their sums.
struct Evaluation {
  uint32_t parts = 1;
  size_t sums = 1;  // how many numbers a part gives
  // Evaluates one part: reads rows and adds to `sums`, which start as zeros. It must not change a
  // row. Pointers to rows are valid until it returns.
  std::function<void(uint32_t part, Parameters& rows, std::span<double> sums)> evaluate;
  // Computes the metrics from the sums over all parts.
  std::function<std::vector<Metric>(std::span<const double> sums)> metrics;
  // Optional, for "rotate": returns the partition of the program's first table that a part reads,
  // so that the part runs on the node that has it. Copies of other partitions that it reads are
  // kept for the worker's next parts, unless it calls Parameters::release_rows().
  std::function<Key(uint32_t part)> partition_of = {};
};

}  // namespace hemiola
