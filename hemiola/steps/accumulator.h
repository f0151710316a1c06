// One node's sum of gradients in an exact step, and the step's result over all nodes.
//
// All tensors lie in one array, which the all-reduce cuts into chunks without regard to their
// boundaries, but not within a block of the grid. It does not modify the node's own sum, so if a
// node fails in the middle of it, the others need not compute their gradients again.
//
// Under sync.compress the sums count units of the grid (grid.h). They travel packed without loss,
// and the total is rounded once more, relative to the magnitude of each of its blocks.
//
// Thread safety: the program's thread calls add(), result(tensor), keep_in_place() and
// release_memory(), and reads the grid. The event loop calls everything else. The protocol ensures
// that they never do so at the same time.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <vector>

#include "hemiola/steps/grid.h"
#include "hemiola/steps/messages.h"
#include "hemiola/steps/options.h"
#include "hemiola/steps/sum_kernels.h"
#include "hemiola/unstable/core/memory/arena.h"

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
  bool is_compressed() const { return options_.bits > 0; }
  RoundingGrid& grid() { return grid_; }
  const RoundingGrid& grid() const { return grid_; }
  // The first place at or after `position` where a chunk may end.
  size_t end_of_chunk(size_t position) const;
  // A sum goes to its owner, and a result comes back. See StepWork::bytes.
  double traffic(const StepOutcome& outcome) const;

  // Adds the gradient of micro-batch `index` of the step's `terms`. Tensors that are `averaged` are
  // multiplied by `weight`. Returns each tensor's largest exponent after that multiplication.
  // An empty tensor adds nothing.
  std::vector<Exponent> add(std::span<const std::span<const float>> tensors, double weight,
                            const OpenStep& open, uint32_t index, uint32_t terms);
  // In place of add(), a device may write the sums of the tensors that are marked.
  std::span<std::byte> sums() const { return {segment_.get(), size() * bytes_per_value()}; }
  std::span<std::byte> sums(Chunk chunk) const {
    return sums().subspan(chunk.first * bytes_per_value(), chunk.count * bytes_per_value());
  }
  void mark_summed(size_t tensor) { has_sum_[tensor] = true; }
  // Does not touch the values, because the next add() overwrites them.
  void clear();
  // REQUIRES: it has the whole result of that step.
  void commit(const StepOutcome& outcome) { grid_.commit(magnitudes(), outcome); }
  // Afterwards result() may still be read, but may hold zeros.
  void release_memory();
  // The same for a large result alone, unless it is in shared memory, whose pages are slow to get
  // back. The next micro-batches can then use its memory.
  void release_result();
  // Turns release_result() off, because a device would go on using the released pages.
  StepMemory keep_in_place() {
    is_kept_in_place_ = true;
    return {sums(), result(Chunk{0, size()})};
  }

  // The longest parts of the chunk whose tensors have a sum in this step: on any node, and here.
  std::vector<Chunk> results_in(Chunk chunk, const StepOutcome& outcome) const;
  std::vector<Chunk> own_sums_in(Chunk chunk, const StepOutcome& outcome) const;
  // Zeroes the sums of the tensors to which only other nodes have contributed.
  void zero_missing_sums(const StepOutcome& outcome);

  MappedSegment segment() const { return segment_; }
  // Refers to a chunk's sums in the segment of any node.
  Bytes sums_in(MappedSegment segment, Chunk chunk) const;
  std::shared_ptr<const float[]> results_of(const MappedSegment& segment) const {
    return {segment, reinterpret_cast<const float*>(segment.get() + result_offset({}))};
  }
  // For each block of the grid, the mean magnitude of its total.
  std::span<uint8_t> magnitudes() const {
    return {reinterpret_cast<uint8_t*>(segment_.get() + magnitudes_offset()), grid_.blocks()};
  }
  void copy_magnitudes(const MappedSegment& from, Chunk chunk);

  // Several threads may call the next four at once, for different chunks. `terms` are sums of the
  // chunk as sums_in() returns them.

  // The message for the chunk's owner.
  Bytes partial_sum(Chunk chunk, std::span<const Bytes> terms, const StepOutcome& outcome) const;
  // Stores the total as the result. Averaged tensors are divided by the step's total weight.
  // Returns the message for take_result() if it `is_needed`, and nullopt if a partial sum is
  // malformed.
  std::optional<Bytes> finish(Chunk chunk, std::vector<Bytes> terms,
                              std::span<const Bytes> partial_sums, const StepOutcome& outcome,
                              const OpenStep& open, bool is_needed);
  // Returns false if the message is malformed.
  bool take_result(Chunk chunk, const Bytes& message, const StepOutcome& outcome,
                   const OpenStep& open);
  void copy_result(const MappedSegment& from, Chunk chunk);

  // A late member keeps each result in an array of size() values. Null turns that off.
  void keep_results_in(float* copy) { copy_ = copy; }
  void keep_result(Chunk chunk) const;  // once it is complete; in any thread

  // Fills a tensor's result with NaN if any contribution to it was not finite.
  void mark_not_finite(const StepOutcome& outcome);

  std::span<float> result(Chunk chunk) const {
    return {reinterpret_cast<float*>(segment_.get() + result_offset(chunk)), chunk.count};
  }
  std::span<float> result(size_t tensor, float* copy = nullptr) const {
    const Chunk chunk = chunk_of(tensor);
    return copy ? std::span(copy + chunk.first, chunk.count) : result(chunk);
  }

 private:
  bool is_fixed() const { return options_.precision == SumPrecision::fixed64; }
  Chunk chunk_of(size_t tensor) const {
    return {starts_[tensor], starts_[tensor + 1] - starts_[tensor]};
  }
  size_t result_offset(Chunk chunk) const {
    constexpr size_t kCacheLine = 64;
    return (sums().size() + kCacheLine - 1) / kCacheLine * kCacheLine + chunk.first * sizeof(float);
  }
  size_t magnitudes_offset() const { return result_offset({size(), 0}); }
  // Calls visit(tensor, the part of the chunk that belongs to it).
  template <class Visit>
  void for_each_tensor_in(Chunk chunk, const Visit& visit) const;
  // The same for the tensors that have a sum in this step.
  template <class Visit>
  void for_each_sum_in(Chunk chunk, const StepOutcome& outcome, const Visit& visit) const;
  // Calls visit(the block's number in the tensor, its values) for a part of a tensor.
  template <class Visit>
  void for_each_block_in(size_t tensor, Chunk part, const Visit& visit) const;

  int add_rounded(size_t tensor, std::span<const float> values, float weight, const OpenStep& open,
                  uint32_t index, uint32_t terms);
  MutableBytes combine(Chunk chunk, std::span<const Bytes> terms) const;
  size_t most_packed_bytes(Chunk chunk) const;
  std::optional<Bytes> finish_compressed(Chunk chunk, std::span<const Bytes> terms,
                                         std::span<const Bytes> partial_sums,
                                         const StepOutcome& outcome, const OpenStep& open,
                                         bool is_needed);
  bool add_packed(Chunk chunk, const Bytes& message, const StepOutcome& outcome,
                  uint64_t* total) const;
  // Stores the sum of `terms`, which are in units of `unit`, as a part of a tensor's result.
  void store(size_t tensor, Chunk part, SumTerms terms, double unit, const StepOutcome& outcome);
  void store(size_t tensor, Chunk part, const uint64_t* total, double unit,
             const StepOutcome& outcome);
  // Rounds and stores a part of a tensor's total, and packs it into `out` unless that is null.
  std::byte* round_total(size_t tensor, Chunk part, uint64_t* total, const StepOutcome& outcome,
                         const OpenStep& open, std::byte* out);
  // The inverse. Returns the end of what it has read, or null if that is malformed.
  const std::byte* take_rounded(size_t tensor, Chunk part, const std::byte* in,
                                const std::byte* end, const StepOutcome& outcome,
                                const OpenStep& open);

  const Options& options_;
  RoundingGrid grid_;
  std::vector<size_t> starts_;  // the offset of each tensor, and the end of the last one
  // By tensor. If false, its part of sums() is left over from an earlier step and counts as zero.
  std::vector<bool> has_sum_;
  std::shared_ptr<std::byte[]> segment_;
  // The segment is in one of these.
  SharedMemory* shared_ = nullptr;
  std::shared_ptr<Arena<std::byte>> arena_;
  bool is_kept_in_place_ = false;
  float* copy_ = nullptr;
};

}  // namespace hemiola::steps
