// One node's memory for exact steps, which are synchronous training steps whose gradient does not
// depend on which nodes compute it. It holds the sum of the gradients of the micro-batches that
// this node has computed, and the *result* of the step, which is the gradient combined over all
// nodes. state_machine.h describes the protocol of exact steps.
//
// All tensors lie one after the other in one array, which the all-reduce (chunked_sum.h) cuts into
// chunks without regard to the boundaries between tensors. The all-reduce does not modify the
// node's own sum, so if a node fails in the middle of it, the others need not compute their
// gradients again. With SumPrecision::fixed64 the sums are 64-bit fixed-point integers, so that the
// order of the additions does not matter, and otherwise they are floats.
//
// Thread safety: the thread of the user's training loop calls add(), result(tensor) and
// release_memory(), and the thread that handles the node's messages calls everything else. The
// protocol ensures that they never do so at the same time. node_steps.h has the state that the two
// threads share.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "hemiola/core/memory/arena.h"
#include "hemiola/steps/messages.h"
#include "hemiola/steps/options.h"

namespace hemiola::steps {

// A part of the array of all tensors.
struct Chunk {
  size_t first = 0;
  size_t count = 0;
};

class Accumulator {
 public:
  // `options` declares the tensors and the precision of the sums. It must outlive this.
  explicit Accumulator(const Options& options);

  size_t size() const { return starts_.back(); }
  size_t bytes_per_value() const { return is_fixed() ? sizeof(uint64_t) : sizeof(float); }

  // Adds the gradient of one micro-batch. Tensors that are declared as `averaged` are multiplied by
  // `weight`, usually the number of examples, so that their result is a weighted mean instead of a
  // plain sum. `terms` is the number of micro-batches in the step. `ranges` holds, for each tensor,
  // the range of magnitudes that its fixed-point integers represent (fixed_point.h). Returns the
  // largest floating-point exponent in each tensor after that multiplication, from which the nodes
  // later tell whether the integers have overflowed or lost too much precision.
  // REQUIRES: each tensor has its declared size, or is empty, in which case it adds nothing.
  std::vector<Exponent> add(std::span<const std::span<const float>> tensors, double weight,
                            std::span<const Range> ranges, uint32_t terms);
  // Sets the node's sum to zero. It does not touch the values, because the next add() overwrites
  // the memory.
  void clear();
  // Returns the memory to the operating system. It is called when a job switches from exact steps
  // to a method such as local SGD. result() may still be read, but may hold zeros.
  void release_memory();

  // Whether any tensor that overlaps the chunk has a sum in this step, which requires that some
  // micro-batch has contributed to it. `outcome` holds what the nodes have agreed about the step,
  // such as its total weight and each tensor's largest exponent.
  bool has_sums_in(Chunk chunk, const StepOutcome& outcome) const;
  // Writes the node's sum of a chunk, as chunk.count * bytes_per_value() bytes.
  void copy_sums(Chunk chunk, std::byte* to) const;
  // Adds `other`, the output of copy_sums() on another node, to `total`. Neither needs to be
  // aligned.
  void combine(std::span<std::byte> total, const std::byte* other) const;
  // Converts `total`, the sums over all nodes, to floats and stores them as the chunk's result.
  // Tensors that are declared as averaged are divided by the step's total weight, which is the sum
  // of the weights of its micro-batches.
  void finish(Chunk chunk, const std::byte* total, const StepOutcome& outcome,
              std::span<const Range> ranges);
  // Fills a tensor's result with NaN if any contribution to it was not finite.
  void mark_not_finite(const StepOutcome& outcome);

  std::span<float> result(Chunk chunk) const { return {result_.data() + chunk.first, chunk.count}; }
  std::span<float> result(size_t tensor) const { return result(chunk_of(tensor)); }

 private:
  bool is_fixed() const { return options_.precision == SumPrecision::fixed64; }
  Chunk chunk_of(size_t tensor) const {
    return {starts_[tensor], starts_[tensor + 1] - starts_[tensor]};
  }
  // Calls visit(tensor, the part of the chunk that belongs to it).
  template <class Visit>
  void for_each_tensor_in(Chunk chunk, const Visit& visit) const;

  const Options& options_;
  std::vector<size_t> starts_;  // the offset of each tensor, and the end of the last one
  // By tensor. If false, its part of sums_ is left over from an earlier step and counts as zero.
  std::vector<bool> has_sum_;
  Arena<std::byte> sums_;
  Arena<float> result_;
};

}  // namespace hemiola::steps
