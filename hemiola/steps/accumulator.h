// One node's sum of gradients in an exact step, and the step's result over all nodes.
//
// All tensors lie in one array, which the all-reduce cuts into chunks without regard to their
// boundaries. It does not modify the node's own sum, so if a node fails in the middle of it, the
// others need not compute their gradients again.
//
// Thread safety: the program's thread calls add(), result(tensor) and release_memory(), and the
// event loop calls everything else. The protocol ensures that they never do so at the same time.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "hemiola/steps/messages.h"
#include "hemiola/steps/options.h"

namespace hemiola::steps {

struct Chunk {
  size_t first = 0;
  size_t count = 0;
};

class Accumulator {
 public:
  // The arguments must outlive this. Sums and result are one segment, if possible of `shared`.
  explicit Accumulator(const Options& options, SharedMemory* shared = nullptr);

  size_t size() const { return starts_.back(); }
  size_t bytes_per_value() const { return is_fixed() ? sizeof(uint64_t) : sizeof(float); }

  // Adds the gradient of one of the step's `terms` micro-batches. Tensors that are `averaged` are
  // multiplied by `weight`. Returns each tensor's largest exponent after that multiplication.
  // REQUIRES: each tensor has its declared size, or is empty, in which case it adds nothing.
  std::vector<Exponent> add(std::span<const std::span<const float>> tensors, double weight,
                            std::span<const Range> ranges, uint32_t terms);
  // In place of add(), a device may write the sums of the tensors that are marked.
  std::span<std::byte> sums() const { return {segment_.get(), size() * bytes_per_value()}; }
  void mark_summed(size_t tensor) { has_sum_[tensor] = true; }
  // Does not touch the values, because the next add() overwrites them.
  void clear();
  // Afterwards result() may still be read, but may hold zeros.
  void release_memory();

  // Whether any tensor that overlaps the chunk has a sum in this step.
  bool has_sums_in(Chunk chunk, const StepOutcome& outcome) const;
  // Zeroes the sums of the tensors to which only other nodes have contributed.
  void zero_missing_sums(const StepOutcome& outcome);

  MappedSegment segment() const { return segment_; }
  // Refers to a chunk's sums in the segment of any node.
  Bytes sums_in(MappedSegment segment, Chunk chunk) const;

  // Several threads may call the next three at once, for different chunks. `terms` are one or more
  // sums of the same chunk.
  void combine(std::span<const Bytes> terms, std::byte* total) const;
  // Stores the total as the result. Averaged tensors are divided by the step's total weight.
  void finish(Chunk chunk, std::span<const Bytes> terms, const StepOutcome& outcome,
              std::span<const Range> ranges);
  void copy_result(const MappedSegment& from, Chunk chunk);

  // Fills a tensor's result with NaN if any contribution to it was not finite.
  void mark_not_finite(const StepOutcome& outcome);

  std::span<float> result(Chunk chunk) const {
    return {reinterpret_cast<float*>(segment_.get() + result_offset(chunk)), chunk.count};
  }
  std::span<float> result(size_t tensor) const { return result(chunk_of(tensor)); }

 private:
  bool is_fixed() const { return options_.precision == SumPrecision::fixed64; }
  Chunk chunk_of(size_t tensor) const {
    return {starts_[tensor], starts_[tensor + 1] - starts_[tensor]};
  }
  size_t result_offset(Chunk chunk) const {
    constexpr size_t kCacheLine = 64;
    return (sums().size() + kCacheLine - 1) / kCacheLine * kCacheLine + chunk.first * sizeof(float);
  }
  // Calls visit(tensor, the part of the chunk that belongs to it).
  template <class Visit>
  void for_each_tensor_in(Chunk chunk, const Visit& visit) const;

  const Options& options_;
  std::vector<size_t> starts_;  // the offset of each tensor, and the end of the last one
  // By tensor. If false, its part of sums() is left over from an earlier step and counts as zero.
  std::vector<bool> has_sum_;
  std::shared_ptr<std::byte[]> segment_;
  std::function<void()> release_segment_;
};

}  // namespace hemiola::steps
