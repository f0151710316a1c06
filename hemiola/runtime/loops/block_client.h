// The worker's side of the block scheduler: it asks for blocks, the parts into which the training
// data are divided, and reports those that are done.
//
// A request is a round trip to the leader, the node that runs the scheduler. To hide its latency, a
// worker asks for as many blocks at once as it can process in 5 ms, up to 32. If its blocks are
// *short* (under 20 ms), it also sends its next request while it still works. These limits are
// higher in jobs with many workers. A finished block is reported with a later request, as soon as
// its updates of the model are backed up on a second node; until then the leader would assign it
// again after a failure.
//
// Blocks are normally processed in the order in which they were assigned. The exception is a job
// that has 64 or more nodes and whose blocks form a grid, as in matrix factorisation. All blocks in
// one *column* of the grid update the same *partition*, a group of parameter rows that moves to the
// node that needs it. A worker may then ask to reserve one of several columns, and process the
// blocks of whichever it gets first (table/rotation/reservations.h).
//
// A *pass* is one loop over all blocks (operations.h), and its *plan* is the list of these blocks.
// A *generation* is the time between two changes of the set of nodes (generation.h).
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

// A block that this worker has finished, and whose report the leader has not confirmed yet.
struct FinishedBlock {
  BlockDone block;
  // The block's updates are backed up on a second node once the counter SharedState::safe_point()
  // reaches this.
  uint64_t safe_point = 0;
};
using FinishedBlocks = std::deque<FinishedBlock>;

// Whether the workers should reserve the partitions of the plan's columns themselves, instead of
// relying on the scheduler to keep two workers from using the same column at once.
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
    // Sends the next request in advance even if blocks are not short.
    bool always_requests_ahead = false;
    bool batches = true;  // may ask for several blocks at once if they are short
    // A block begins only when no failure can cause the previous one to be repeated.
    bool one_at_a_time = false;
  };

  // `port` is the worker's interface to its node, and `state` its access to the model. The time
  // spent waiting for the leader is added to `idle`.
  BlockClient(WorkerPort& port, SharedState& state, Duration& idle)
      : port_(port), state_(state), idle_(idle) {}
  // Waits for a request in flight, because the node would write its answer into this object.
  ~BlockClient();

  // Begins a pass. `finished` must outlive it. The caller appends each block that it finishes to
  // that list, and this class removes the blocks that it has reported.
  void open(Pass pass, FinishedBlocks& finished);
  bool is_open(uint32_t pass) const { return finished_ && pass_.number == pass; }
  // The next block, or nullopt if the scheduler has no more for this worker. The caller must set
  // the field `epoch` of the result.
  std::optional<Work> next();
  // Sends a request without waiting for its answer.
  void request();
  // Adapts the size of requests after a block that took the time `took`, of which the worker
  // computed for `busy`. `has_examples` is false if that block was empty. `place` has the numbers
  // of nodes and workers. `merges` is true under the synchronisation scheme "merge". Under that
  // scheme, a node's workers share one copy of the model, and the nodes combine their changes from
  // time to time.
  void adapt(Duration took, Duration busy, bool has_examples, const Place& place, bool merges);
  // Waits until the updates of all finished blocks are backed up, and returns these blocks, which
  // the caller reports when it ends the pass.
  std::vector<BlockDone> all_finished();

  // Returns whether the scheduler has, since the last call, refused to give this worker a block
  // although some remain. It does that to pause for a checkpoint or to stop the job.
  bool take_was_refused() { return std::exchange(was_refused_, false); }

  // Blocks that a worker which is still in the job had begun but not reported when the previous
  // generation ended. That worker will finish and report them, so whoever is assigned one of them
  // in the pass `held_pass` skips it.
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
  // These implement next() if workers reserve columns (BlockPlan::workers_reserve_columns).
  std::optional<Work> next_in_reserved_column();
  // Asks for the first 16 columns in the queue, waits until it gets one of them, and moves that
  // column's blocks to the front.
  void reserve_column();
  // The number of the partition that the blocks of this block's column update.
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
  bool was_refused_ = false;
};

}  // namespace hemiola::runtime
