// The all-reduce of a synchronous training step, whose whole protocol is in steps/state_machine.h.
// Each node has summed the gradients of its own micro-batches. This class adds up these sums and
// gives each node the result, without a central node and in bounded memory.
//
// The gradient tensors are treated as one long array, which is cut into chunks. The chunks are
// assigned to the nodes round-robin, and a chunk's node is its *owner*. Every node sends its sum of
// a chunk to the owner (in a message of Kind::partial_sum). The owner adds them, converts the total
// to floats, and sends these to everybody (Kind::summed_chunk). That is a reduce-scatter and an
// all-gather, so however many nodes there are, each sends and receives about 12 bytes per value: 8
// for a sum in 64-bit fixed point, and 4 for a float.
//
// A node sends its sum of chunk i only when it has the results of all chunks up to i - w. The
// *window* w is Tuning::window, or the number of nodes if that is larger.
// Since a result needs the sums of all nodes, the slowest one sets the pace, and nobody buffers
// more than w chunks. A node that has computed nothing sends *empty* messages, which have no
// values.
//
// Both kinds of message consist of the chunk's number and its values.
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
  // `tuning` gives the largest number of values in a chunk, and the window. `accumulator` holds
  // this node's sums and receives the result. It must outlive this object.
  ChunkedSum(NodeId self, uint32_t nodes, const Tuning& tuning, Accumulator& accumulator);

  // Starts the all-reduce of a step, whose other results, such as its number of examples, are
  // already in `outcome`. `ranges` holds for each tensor the scale of its fixed-point numbers
  // (fixed_point.h). `contributes` says whether this node's sums contain any micro-batch of this
  // step. All methods append their outgoing messages to `out`.
  void begin(const StepOutcome& outcome, std::vector<Range> ranges, bool contributes, Outbox& out);
  // These handle the two kinds of message. Other nodes may begin earlier, so on_partial_sum() may
  // be called before begin().
  void on_partial_sum(const Bytes& body, Outbox& out);
  void on_summed_chunk(const Bytes& body, Outbox& out);

  // Returns true once for each begin(), when the accumulator has the whole result.
  bool take_finished();

 private:
  // The running total of a chunk that this node owns.
  struct Total {
    std::optional<MutableBytes> sums;  // unset as long as only empty messages have arrived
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
  std::vector<Chunk> chunks_;         // by number; omits those for which no node has a gradient
  std::vector<bool> has_result_;      // by chunk
  uint32_t first_unsent_ = 0;         // the first chunk whose sum this node has not sent
  uint32_t first_unfinished_ = 0;     // the first chunk whose result it does not have
  std::map<uint32_t, Total> totals_;  // by the chunk's number
};

}  // namespace hemiola::steps
