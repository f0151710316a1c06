// The part of the all-reduce (chunked_sum.h) that stays within a machine. It provides the sums of
// all its nodes as terms, and gives the result to all of them.
//
// It works in *ranges* of consecutive chunks, so that downloading, adding, sending and uploading
// overlap. The nodes of a machine take turns as the *delegate* of a range.
//
//   1. A node tells its neighbours how many ranges of its sums they may read (Kind::sums_ready).
//      If the sums are on a device, that number grows with the download.
//   2. The delegate of a range tells them when it has its result (Kind::range_ready).
//   3. Each node copies that range from the delegate's memory to its own, or to its device.
//   4. A node that has the whole result says so (Kind::ranges_taken).
//
// Invariants:
// - A node writes only its own memory, and never changes its sums. So a survivor keeps them.
// - A node has finished only when its result depends on no other node, and nobody reads its memory
//   any more. A removed node that reads the values of a later generation therefore never sees its
//   step committed.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "hemiola/core/state_machine.h"
#include "hemiola/device_sum.h"
#include "hemiola/steps/accumulator.h"
#include "hemiola/steps/machines.h"

namespace hemiola::steps {

// How a step's values are cut up. It is equal on all nodes.
struct SumPlan {
  std::vector<Chunk> chunks;  // by number; omits those for which no node has a gradient
  size_t chunks_per_range = 1;

  size_t ranges() const { return (chunks.size() + chunks_per_range - 1) / chunks_per_range; }
  size_t range_of(size_t chunk) const { return chunk / chunks_per_range; }
  std::span<const Chunk> chunks_in(size_t range) const;
  static NodeId delegate_of(size_t range, const std::vector<NodeId>& machine) {
    return machine[range % machine.size()];
  }
};

// What one node brings to an all-reduce.
struct OwnSum {
  bool contributes = false;  // it has added any micro-batch of the step
  // If set, it has those sums. It also gets the result if StepTotals::place says so.
  std::shared_ptr<DeviceSum> device = nullptr;
};

// A device cannot wake the event loop. Polling prolongs a long wait by at most a sixteenth.
inline Instant next_poll(Instant began, Instant now) {
  return now + std::max(microseconds(100), Duration{(now - began).ns / 16});
}

// It lasts for one all-reduce.
class MachineSum {
 public:
  // The references must outlive this.
  MachineSum(NodeId self, const Machines& machines, Accumulator& accumulator,
             const ParallelFor& parallel_for, Sabotage sabotage)
      : self_(self),
        machines_(machines),
        accumulator_(accumulator),
        parallel_for_(parallel_for),
        sabotage_(sabotage) {}

  // Neighbours may begin earlier, so this may be called before begin().
  void on_message(const Envelope& message);
  // The first two must outlive this. REQUIRES: the machines are known.
  void begin(const SumPlan& plan, const StepOutcome& outcome, OwnSum own);
  // Does a bounded amount of work, and returns whether there was any.
  bool poll(Outbox& out);

  // A chunk's sums on all nodes that contribute, once they are ready.
  std::optional<std::vector<Bytes>> terms(size_t chunk) const;
  // The accumulator has the result of this chunk. A delegate publishes its chunks in order.
  void publish(size_t chunk, Outbox& out);

  bool waits_for_device() const;
  bool is_finished() const;

 private:
  struct Progress {
    std::optional<SumsReady> sums;
    size_t published = 0, taken = 0;  // ranges of which the node is the delegate
    bool has_result = false;
  };

  void begin_downloads();
  bool announce_sums(Outbox& out);
  bool take_range();
  void take(size_t range, NodeId delegate);
  bool has_result() const;
  MappedSegment segment_of(NodeId node) const;
  void send_to_neighbours(Kind kind, const Bytes& body, Outbox& out) const;

  const NodeId self_;
  const Machines& machines_;
  Accumulator& accumulator_;
  const ParallelFor& parallel_for_;
  const Sabotage sabotage_;

  const SumPlan* plan_ = nullptr;
  const StepOutcome* outcome_ = nullptr;
  OwnSum own_;
  bool has_begun_downloads_ = false;
  std::vector<size_t> downloads_after_;  // by range: how many were requested after its last one
  std::map<NodeId, Progress> progress_;  // of this machine's nodes
  size_t ranges_taken_ = 0;
};

}  // namespace hemiola::steps
