// The all-reduce of an exact step: a reduce-scatter and an all-gather in bounded memory.
//
// The nodes own the chunks round-robin. Every node sends its sum of a chunk to the owner
// (Kind::partial_sum), which sends the total to all as floats (Kind::summed_chunk). In fixed point
// a node thus sends and receives about 12 bytes per value. Both messages consist of the chunk's
// number and its values, which a node omits if it has computed nothing.
//
// A node sends chunk i only when it has the results of all chunks up to i - w, where w =
// max(Tuning::window, nodes). A result needs the sums of all nodes, so nobody buffers more than w
// chunks.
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
  // `accumulator` receives the result, and must outlive this.
  ChunkedSum(NodeId self, uint32_t nodes, const Tuning& tuning, Accumulator& accumulator);

  // `contributes` says whether this node's sums contain any micro-batch of this step.
  void begin(const StepOutcome& outcome, std::vector<Range> ranges, bool contributes, Outbox& out);
  // Other nodes may begin earlier, so on_partial_sum() may be called before begin().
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
  std::vector<Chunk> chunks_;     // by number; omits those for which no node has a gradient
  std::vector<bool> has_result_;  // by chunk
  uint32_t first_unsent_ = 0;
  uint32_t first_unfinished_ = 0;
  std::map<uint32_t, Total> totals_;  // by the chunk's number
};

}  // namespace hemiola::steps
