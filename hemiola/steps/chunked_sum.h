// The all-reduce of an exact step: a reduce-scatter and an all-gather in bounded memory.
//
// Each chunk has a *delegate* on every machine (machines.h), one of which *owns* it. The chunks of
// which a node is the delegate are its *slice*.
//
//   1. A node tells its neighbours that they may read its sums (Kind::sums_ready).
//   2. A delegate adds its machine's sums, and sends them to the owner (Kind::partial_sum, which is
//      empty if the machine has computed nothing).
//   3. The owner sends the total to all delegates (Kind::summed_chunk).
//   4. A node tells its neighbours when it has the result of its slice (Kind::slice_ready). They
//      copy it, and say so (Kind::slice_copied).
//
// Nodes go through their slices in order, so messages hold nothing but values. A node sends at most
// Tuning::window_bytes ahead of its first missing result, which bounds all buffers.
//
// A node has finished only when nobody reads its memory any more. A removed node that reads the
// values of a later generation therefore never sees its step committed.
#pragma once

#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <optional>
#include <vector>

#include "hemiola/core/state_machine.h"
#include "hemiola/steps/accumulator.h"
#include "hemiola/steps/machines.h"

namespace hemiola::steps {

class ChunkedSum {
 public:
  static constexpr uint64_t kTimerTag = 1;

  // `accumulator` receives the result. It and `host` must outlive this.
  ChunkedSum(NodeId self, uint32_t nodes, const Tuning& tuning, const Host& host,
             Accumulator& accumulator);

  // Call this when the generation starts.
  void start(Outbox& out) { machines_.start(out); }
  // `contributes` says whether this node's sums contain any micro-batch of this step.
  void begin(const StepOutcome& outcome, OpenStep open, bool contributes, Instant now, Outbox& out);
  // Other nodes may begin earlier, so this may be called before begin().
  void on_message(const Envelope& message, Instant now, Outbox& out);
  // Does the arithmetic for all messages so far, so that there is enough for several threads, but
  // for a bounded number of chunks, so that heartbeats are not held up.
  void on_timer(Instant now, Outbox& out);

  // Returns true once for each begin(), when the accumulator has the whole result.
  bool take_finished();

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
    std::map<NodeId, bool> contributes;  // of this machine's nodes whose sums are ready

    bool is_planned = false;
    std::vector<Chunk> chunks;     // by number; omits those for which no node has a gradient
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

    bool has_offered_slice = false;
    std::deque<NodeId> slices_to_copy;
    uint32_t next_to_copy = 0;  // a chunk's number, for the first of slices_to_copy
    size_t slices_copied = 0, finished_readers = 0;
  };

  NodeId delegate_of(uint32_t number, size_t machine) const;
  NodeId owner_of(uint32_t number) const { return delegate_of(number, number % machines_.count()); }
  void wake(Instant now, Outbox& out);
  void plan();
  std::vector<Bytes> sums_of_machine(Chunk chunk) const;
  bool gather_first_owned();
  // These four return whether there was anything to do.
  bool store_results();
  bool begin_chunks(Outbox& out);
  bool finish_owned_chunks(Outbox& out);
  bool copy_from_neighbour(Outbox& out);
  void on_summed_chunk(NodeId owner, const Bytes& values);
  void mark_finished(uint32_t number);
  void send_to_neighbours(Kind kind, const Bytes& body, Outbox& out) const;

  const NodeId self_;
  const Tuning tuning_;
  const size_t chunk_values_;
  const ParallelFor& parallel_for_;
  Accumulator& accumulator_;
  Machines machines_;
  bool has_timer_ = false;
  Progress step_;
};

}  // namespace hemiola::steps
