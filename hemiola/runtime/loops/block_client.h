// The worker's side of the block scheduler.
//
// To hide the round trip to the leader, a worker asks for several short blocks at once, and sends
// its next request while it still works. A finished block is reported with a later request, once
// its updates are backed up; until then a failure repeats it.
//
// Blocks are processed in the order of assignment, except that in a large job over a grid a worker
// takes whichever column it can reserve first (table/rotation/reservations.h).
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "hemiola/cluster/calls.h"
#include "hemiola/core/work.h"
#include "hemiola/core/worker_port.h"
#include "hemiola/runtime/rows/shared_state.h"

namespace hemiola::runtime {

// A block whose report the leader has not confirmed yet.
struct FinishedBlock {
  BlockDone block;
  // Its updates are backed up once SharedState::safe_point() reaches this.
  uint64_t safe_point = 0;
};
using FinishedBlocks = std::deque<FinishedBlock>;

// Whether reservations, instead of the scheduler, should keep two workers out of one column.
bool should_reserve_columns(const BlockPlan& plan, const TableSet& tables);

// Thread safety: belongs to one worker, in one generation.
class BlockClient {
 public:
  struct Pass {
    uint32_t number = 0;
    std::shared_ptr<const BlockPlan> plan;
    uint64_t seed = 0;      // shuffles the order of the blocks
    bool fixed = false;     // each worker always gets the same blocks
    size_t look_ahead = 0;  // how many blocks beyond the current one the worker wants to know
    bool always_requests_ahead = false;
    bool batches = true;  // may ask for several blocks at once if they are short
    // A block begins only when no failure can cause the previous one to be repeated.
    bool one_at_a_time = false;
    bool trains = true;
    bool may_stop = true;
  };

  // Adds the time spent waiting for the leader to `idle`.
  BlockClient(WorkerPort& port, SharedState& state, Duration& idle)
      : port_(port), state_(state), idle_(idle) {}
  // Waits for a request in flight, because the node would write its answer into this object.
  ~BlockClient();

  // The caller appends to `finished`, and this removes what it has reported. The list must outlive
  // the pass.
  void open(Pass pass, FinishedBlocks& finished);
  bool is_open(uint32_t pass) const { return finished_ && pass_.number == pass; }
  // Returns nullopt if the scheduler has no more for this worker. The caller sets Work::epoch.
  std::optional<Work> next();
  // Sends a request without waiting for its answer.
  void request();
  // Adapts the size of requests after a block. `busy` is the part of `took` spent computing.
  void adapt(Duration took, Duration busy, bool has_examples, const Place& place, bool merges);
  // Waits until the finished blocks are backed up. The caller reports them when it ends the pass.
  std::vector<BlockDone> all_finished();

  // Whether the scheduler has withheld blocks since the last call, in order to pause the pass.
  bool take_was_refused() { return std::exchange(was_refused_, false); }

  // Blocks of `held_pass` that a survivor had begun in the previous generation. It will report
  // them, so whoever is assigned one skips it.
  std::set<uint32_t> held;
  uint32_t held_pass = 0;
  // Half-done blocks of lost workers (stamps.h), which count as held. next() returns them first,
  // even during a pause or a stop: a checkpoint must not contain one, because stamps are not
  // restored.
  std::deque<uint32_t> repeats;
  // After `repeats`, next() acts as if the scheduler had refused, until the caller clears this.
  bool pauses_after_repeats = false;
  // On the leader: the next request makes the scheduler pause the pass for a checkpoint.
  bool asks_for_pause = false;

 private:
  void receive();
  std::optional<Work> next_in_order();
  void report_durably();
  std::optional<Work> next_in_reserved_column();
  // Waits for one of the first columns in the queue, and moves its blocks to the front.
  void reserve_column();
  Key column_of(uint32_t block) const;

  WorkerPort& port_;
  SharedState& state_;
  Duration& idle_;
  Pass pass_;
  FinishedBlocks* finished_ = nullptr;
  NextBlock call_;  // the current request and its answer
  bool in_flight_ = false;
  size_t reported_ = 0;              // finished blocks in the request that is in flight
  std::deque<uint32_t> queue_;       // assigned to this worker, and not begun
  size_t last_answer_ = 0;           // blocks in the last answer; 0: the scheduler has no more
  size_t blocks_in_column_ = 0;      // the first blocks of queue_ that are in the reserved column
  uint32_t first_column_group_ = 0;  // the lowest column number in the plan
  bool blocks_are_short_ = false;    // if true, requests are sent in advance
  uint32_t batch_ = 1;               // how many blocks a request asks for
  uint64_t adapted_plan_ = 0;        // the hash of the plan for which these two hold
  bool was_refused_ = false;
  bool node_is_leaving_ = false;
};

}  // namespace hemiola::runtime
