// The blocking calls of a worker to the cluster state machine. Fields marked "out" are results.
//
// In each generation a worker starts with Begin. In each pass it calls NextBlock until it gets no
// block, and then Reduce, which closes the pass. It ends with Finish or Fail. A membership change
// aborts the pending calls on all nodes.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/cluster/work/progress_log.h"
#include "hemiola/core/block_plan.h"
#include "hemiola/core/state_machine.h"

namespace hemiola {

enum class ClusterOp : uint8_t {
  begin,
  next_block,
  reduce,
  admit,
  defer_rebalancing,
  stop,
  finish,
  fail
};

struct ClusterCall : Call {
  explicit ClusterCall(ClusterOp o) : Call(StateMachineId::cluster), op(o) {}
  ClusterOp op;
};

// Asks how far the job has come.
struct Begin : ClusterCall {
  Begin() : ClusterCall(ClusterOp::begin) {}
  // Out: this node's log, which may lack some finished blocks unless this is the leader.
  ProgressLog log;
  Duration elapsed;  // out: how long the job has run, by the leader's clock
};

// Asks for the next blocks of a pass; `blocks` is empty if the worker gets no more, although other
// workers may still get some. Passes count from 0 and run in order. Each block goes to exactly one
// worker, but blocks that are unfinished when the membership changes are assigned again.
struct NextBlock : ClusterCall {
  NextBlock() : ClusterCall(ClusterOp::next_block) {}
  uint32_t pass = 0;
  uint64_t seed = 0;   // determines the order in which blocks are assigned
  bool fixed = false;  // for reproducible runs: block b goes to worker b mod (number of workers)
  // It must be the same on every node. The leader learns it from the calls of its own workers.
  std::shared_ptr<const BlockPlan> plan;
  uint32_t unfinished = 0;  // how many blocks of the pass the worker has but has not finished
  // The worker may get more under BlockPlan::workers_reserve_columns.
  uint32_t max_blocks = 1;
  // The blocks that the worker has finished since its last call.
  std::vector<BlockDone> done;
  // If this is set on the leader, no worker gets another block until all have called Reduce. The
  // pass then stays open and the workers may continue it, for example after a checkpoint. With
  // `fixed` it pauses only to admit a node, because a pause changes the results.
  bool requests_pause = false;
  bool trains = true;    // the pass is no evaluation
  bool may_stop = true;  // if false, a job that is shutting down still completes the pass
  // `done` also goes to the node with this node's backups, and is then as durable as the rows.
  bool reports_to_backup = false;

  std::vector<uint32_t> blocks;  // out
  // Out: blocks are left, but the job is shutting down or pausing.
  bool blocks_withheld = false;
  bool node_is_leaving = false;  // out: this node has asked to leave a job that continues
};

// Sums `values` over all workers of the job. The order of the additions depends only on the
// numbers of nodes and workers (sum_tree.h), and every worker gets the same bits. All workers must
// use the same length and the same `round`, which numbers a worker's Reduce calls from 0 under each
// membership.
//
// If `closes` is set, the call also closes that pass and returns its totals (the sums of its
// blocks' results and of `values`), unless any worker was refused a block (`blocks_withheld`); then
// the pass stays open for all. REQUIRES: the worker has stopped working on that pass.
struct Reduce : ClusterCall {
  Reduce() : ClusterCall(ClusterOp::reduce) {}
  uint32_t round = 0;
  std::optional<uint32_t> closes;  // in: the pass to close; out: empty if it stays open
  bool blocks_withheld = false;    // this worker was refused a block of the pass
  std::vector<BlockDone> done;     // as in NextBlock
  std::vector<double> values;      // in: this worker's values; out: the sum

  PassTotals totals;  // out, if a pass is closed
  // Out, the same for all workers: the job is shutting down, so no further pass may begin.
  bool shutting_down = false;
};

// On the leader: admits the nodes that wait to join. Once proposed, a membership may take effect at
// any time, so this call never returns, and a new generation follows even if those nodes are gone.
struct AdmitNodes : ClusterCall {
  AdmitNodes() : ClusterCall(ClusterOp::admit) {}
};

// On the leader: begins or ends a period without rebalancing, whose membership change would
// interrupt a save. Periods may be nested, and all of them end with the generation.
struct DeferRebalancing : ClusterCall {
  explicit DeferRebalancing(bool begins_period)
      : ClusterCall(ClusterOp::defer_rebalancing), begins(begins_period) {}
  bool begins;
};

// Asks the whole job to shut down gracefully, as SIGINT or SIGTERM from the user does.
struct StopJob : ClusterCall {
  StopJob() : ClusterCall(ClusterOp::stop) {}
};

// Returns when all workers of the job have called it.
struct Finish : ClusterCall {
  Finish() : ClusterCall(ClusterOp::finish) {}
};

// Ends the job on all nodes, with this text, the node and the worker as the reason.
struct Fail : ClusterCall {
  Fail() : ClusterCall(ClusterOp::fail) {}
  std::string text;
  // Only this node leaves, if the job survives failures and `cluster.min_nodes` nodes remain.
  bool node_only = false;
  ErrorCode code = ErrorCode::job_failed;
};

}  // namespace hemiola
