// The worker's side of the block scheduler: it asks for blocks, the parts into which the training
// data are divided, and reports those that are done.
//
// A request is a round trip to the leader, the node that runs the scheduler. To hide it, a worker
// whose blocks are short asks for several at once, and sends its next request while it still works.
// A finished block is reported with a later request, as soon as its updates are on two nodes; until
// then the leader would assign it again after a failure.
//
// Blocks are normally processed in the order in which they were assigned. But in a large job with
// rotated tables, a worker takes those whose partition it can get (table/rotation/reservations.h).
//
// A *pass* is one loop over all blocks (operations.h). A *generation* is the time between two
// changes of the set of nodes (generation.h).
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
#include "hemiola/runtime/shared_state.h"

namespace hemiola::runtime {

// A block that this worker has finished, and whose report the leader has not confirmed yet.
struct FinishedBlock {
  BlockDone block;
  // Its updates are on two nodes once the counter SharedState::secured() reaches this.
  uint64_t safe_point = 0;
};
using FinishedBlocks = std::deque<FinishedBlock>;

// Whether the workers should reserve the partitions of the plan's columns themselves, instead of
// leaving it to the scheduler to keep them apart.
bool should_reserve_columns(const BlockPlan& plan, const TableSet& tables);

// Thread safety: belongs to one worker, in one generation.
class BlockClient {
 public:
  struct Pass {
    uint32_t number = 0;
    std::shared_ptr<const BlockPlan> plan;
    uint64_t seed = 0;           // of the order of the blocks
    bool fixed = false;          // each worker always gets the same blocks
    size_t look_ahead = 0;       // how many blocks beyond the current one the worker wants to know
    bool always_early = false;   // sends the next request early even if blocks are long
    bool batches = true;         // may take several short blocks at once
    bool one_at_a_time = false;  // each block is reported before the next begins
  };

  // `port` is the worker's interface to its node, and `state` its access to the model. The time
  // spent waiting for the leader is added to `idle`.
  BlockClient(WorkerPort& port, SharedState& state, Duration& idle)
      : port_(port), state_(state), idle_(idle) {}
  // Waits for a request in flight, because the node would write its answer into this object.
  ~BlockClient();

  // `finished` must outlive the pass. The caller appends to it, and this class removes from it.
  void open(Pass pass, FinishedBlocks& finished);
  bool is_open(uint32_t pass) const { return finished_ && pass_.number == pass; }
  // The next block, or nullopt if the scheduler has no more for this worker. The caller fills in
  // Work::epoch.
  std::optional<Work> next();
  // Sends a request without waiting for its answer.
  void request();
  // Adapts the size of requests after a block that took the time `took`, of which the worker
  // computed for `busy`. `merges` says that the node's workers share one copy of the model, as
  // under the synchronisation scheme "merge". `place` has the numbers of nodes and workers.
  void adapt(Duration took, Duration busy, bool has_examples, const Place& place, bool merges);
  // Waits until the updates of all finished blocks are backed up, and returns these blocks for
  // closing the pass.
  std::vector<BlockDone> all_finished();

  // Returns whether the scheduler has withheld a block from this worker since the last call.
  bool take_was_refused() { return std::exchange(was_refused_, false); }

  // Blocks that workers were working on, or had not reported, when the generation began. They
  // report these themselves, so whoever is assigned one of them in the pass `held_pass` skips it.
  std::set<uint32_t> held;
  uint32_t held_pass = 0;
  // On the leader: the next request makes the scheduler pause the pass for a checkpoint.
  bool asks_for_pause = false;

 private:
  void receive();
  std::optional<Work> next_in_order();
  // These implement next() under BlockPlan::workers_reserve_columns.
  std::optional<Work> next_in_reserved_column();
  // Waits for the column of any block early in the queue, and moves its blocks to the front.
  void reserve_column();
  Key column_of(uint32_t block) const;

  WorkerPort& port_;
  SharedState& state_;
  Duration& idle_;
  Pass pass_;
  FinishedBlocks* finished_ = nullptr;
  NextBlock call_;
  bool in_flight_ = false;
  size_t reported_ = 0;              // finished blocks in the request that is in flight
  std::deque<uint32_t> queue_;       // assigned to this worker, and not begun
  size_t last_answer_ = 0;           // blocks in the last answer; 0: the scheduler has no more
  size_t blocks_in_column_ = 0;      // at the front of the queue, whose column this worker holds
  uint32_t first_column_group_ = 0;  // of the plan
  bool blocks_are_short_ = false;
  uint32_t batch_ = 1;  // blocks in a request
  bool was_refused_ = false;
};

}  // namespace hemiola::runtime
