// The all-reduce of an exact step: a reduce-scatter and an all-gather in bounded memory.
//
// Each chunk has a *delegate* on every machine (machine_sum.h), one of which *owns* it. The chunks
// of which a node is the delegate are its *slice*.
//
//   1. A delegate adds its machine's sums, and sends them to the owner (Kind::partial_sum, which is
//      empty if the machine has computed nothing).
//   2. The owner sends the total to all delegates (Kind::summed_chunk), which publish it on their
//      machines.
//
// Nodes go through their slices in order, so messages hold nothing but values. A node sends at most
// Tuning::window_bytes ahead of its first missing result, which bounds all buffers.
#pragma once

#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <optional>
#include <vector>

#include "hemiola/core/state_machine.h"
#include "hemiola/steps/accumulator.h"
#include "hemiola/steps/machine_sum.h"

namespace hemiola::steps {

class ChunkedSum {
 public:
  static constexpr uint64_t kTimerTag = 1;

  // `accumulator` receives the result. It and `host` must outlive this.
  ChunkedSum(NodeId self, uint32_t nodes, const Tuning& tuning, const Host& host,
             Accumulator& accumulator);

  // Call this when the generation starts.
  void start(Outbox& out) { machines_.start(out); }
  void begin(const StepOutcome& outcome, OpenStep open, OwnSum own, Instant now, Outbox& out);
  // Other nodes may begin earlier, so this may be called before begin().
  void on_message(const Envelope& message, Instant now, Outbox& out);
  // Does the arithmetic for all messages so far, so that there is enough for several threads, but
  // for a bounded number of chunks, so that heartbeats are not held up.
  void on_timer(Instant now, Outbox& out);

  // Returns true once for each begin(), when the whole result is in its place.
  bool take_finished();
  bool waits_for_device() const { return machine_sum_->waits_for_device(); }

 private:
  // The work on one chunk of the slice.
  struct Addition {
    uint32_t number = 0;
    std::vector<Bytes> terms = {};
    std::vector<Bytes> partial_sums = {};  // of other machines
    std::optional<Bytes> message = {};
  };

  // The state of one step's all-reduce.
  struct Progress {
    std::optional<StepOutcome> outcome;  // set by begin()
    OpenStep open;
    OwnSum own;
    Instant last_work;

    std::optional<SumPlan> plan;
    std::vector<bool> has_result;  // by number, within the slice
    std::vector<uint32_t> slice;
    size_t first_unbegun = 0, first_unfinished = 0;  // in the slice
    std::vector<size_t> bytes_sent;                  // by number
    size_t bytes_in_flight = 0;                      // of the chunks between those two

    std::map<NodeId, std::list<uint32_t>> awaited;   // results, by owner
    std::map<NodeId, std::list<Bytes>> received;     // partial sums, by sender
    std::deque<std::pair<uint32_t, Bytes>> results;  // received and not stored, with their numbers
    std::deque<Addition> owned;                      // begun and not finished
    size_t machines_in_first_owned = 0;
  };

  NodeId delegate_of(uint32_t number, size_t machine) const {
    return SumPlan::delegate_of(step_.plan->range_of(number), machines_.nodes_of(machine));
  }
  NodeId owner_of(uint32_t number) const { return delegate_of(number, number % machines_.count()); }
  Chunk chunk_of(uint32_t number) const { return step_.plan->chunks[number]; }
  void reset();
  void wake_by(Instant when, Outbox& out);
  void plan();
  bool gather_first_owned();
  // These three return whether there was anything to do.
  bool store_results(Outbox& out);
  bool begin_chunks(Outbox& out);
  bool finish_owned_chunks(Outbox& out);
  void on_summed_chunk(NodeId owner, const Bytes& values);
  void mark_finished(uint32_t number, Outbox& out);

  const NodeId self_;
  const uint32_t nodes_;
  const Tuning tuning_;
  const size_t chunk_values_;
  const ParallelFor& parallel_for_;
  Accumulator& accumulator_;
  Machines machines_;
  std::optional<Instant> timer_;  // when the earliest pending timer fires
  Progress step_;
  std::optional<MachineSum> machine_sum_;  // of that step; it is always set
};

}  // namespace hemiola::steps
