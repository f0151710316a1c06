// The all-reduce of a synchronous training step (state_machine.h). Each node has summed the
// gradients of its own micro-batches. This class adds up these sums and gives each node the result,
// without a central node and in bounded memory.
//
// The array of all tensors is cut into chunks, which the nodes own in turn. Every node sends its
// sum of a chunk to the chunk's owner (Kind::partial_sum). The owner adds them, converts the total
// to floats, and sends these to everybody (Kind::summed_chunk). That is a reduce-scatter and an
// all-gather, so however many nodes there are, each sends and receives about 12 bytes per value: 8
// for a sum in 64-bit fixed point, and 4 for a float.
//
// A node sends its sum of a chunk only when it has the results of all chunks that are more than
// Tuning::window chunks before it. Since a result needs the sums of all nodes, the slowest one sets
// the pace, and nobody buffers more than a window. A node that has computed nothing sends empty
// messages.
//
// Both messages consist of the chunk's number and its values.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "hemiola/core/state_machine.h"
#include "hemiola/steps/accumulator.h"

namespace hemiola::steps {

class ChunkedSum {
 public:
  // `accumulator` holds this node's sums and receives the result. It must outlive this.
  ChunkedSum(NodeId self, uint32_t nodes, const Tuning& tuning, Accumulator& accumulator);

  // Starts the all-reduce of a step, whose results other than tensors are in `outcome`. `ranges`
  // holds the fixed-point range of each tensor (fixed_point.h). `contributes` says whether this
  // node has added a micro-batch in this step.
  void begin(const StepOutcome& outcome, std::vector<Range> ranges, bool contributes, Outbox& out);
  // Other nodes may begin earlier, so this may be called before begin().
  void on_partial_sum(const Bytes& body, Outbox& out);
  void on_summed_chunk(const Bytes& body, Outbox& out);

  // Returns true once for each begin(), when the accumulator has the whole result.
  bool take_finished();

 private:
  // The running total of a chunk that this node owns.
  struct Total {
    std::optional<MutableBytes> sums;  // unset while all of them were empty
    uint32_t nodes = 0;                // how many nodes' sums it contains
  };

  NodeId owner_of(uint32_t number) const { return NodeId{number % nodes_}; }
  void send_within_window(Outbox& out);
  void add_to_total(uint32_t number, std::span<const std::byte> sums, Outbox& out);
  void mark_finished(uint32_t number);

  const NodeId self_;
  const uint32_t nodes_;
  const uint32_t window_;
  const size_t chunk_values_;
  Accumulator& accumulator_;

  bool is_running_ = false;
  bool contributes_ = false;
  StepOutcome outcome_;
  std::vector<Range> ranges_;
  std::vector<Chunk> chunks_;  // by number; without those in which no tensor has a sum
  std::vector<bool> has_result_;
  uint32_t first_unsent_ = 0;
  uint32_t first_unfinished_ = 0;
  std::map<uint32_t, Total> totals_;  // by number
};

}  // namespace hemiola::steps
