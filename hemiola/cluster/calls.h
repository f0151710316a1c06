// The blocking calls that a worker (a training thread) makes to the cluster state machine of its
// node (state_machine.h), to get work and to synchronise with the other workers. That state machine
// tracks which nodes are in the job, and assigns the work.
//
// A *membership* is the current set of nodes, and a *pass* visits each *block* (part) of the
// training data once. Fields marked "out" are results; the worker sets the others.
//
// Under each membership, a worker starts with Begin. In each pass it calls NextBlock until it gets
// no block, and then calls Reduce, which *closes* the pass (records it as complete). It ends with
// Finish or Fail. When the membership changes, the calls in which workers wait are aborted on all
// nodes, and the workers start with Begin again.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/cluster/progress_log.h"
#include "hemiola/core/block_plan.h"
#include "hemiola/core/state_machine.h"

namespace hemiola {

enum class ClusterOp : uint8_t { begin, next_block, reduce, defer_rebalancing, stop, finish, fail };

// A Call is a worker's request to one of its node's state machines, here the cluster state machine.
struct ClusterCall : Call {
  explicit ClusterCall(ClusterOp o) : Call(StateMachineId::cluster), op(o) {}
  ClusterOp op;
};

// Asks how far the job has come.
struct Begin : ClusterCall {
  Begin() : ClusterCall(ClusterOp::begin) {}
  // Out: a copy of this node's record of the finished passes and blocks. On nodes other than the
  // leader, which coordinates the job, it may lack some finished blocks.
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
  // How the data are divided into blocks. It must be the same on every node. The leader learns it
  // from the calls of its own workers.
  std::shared_ptr<const BlockPlan> plan;
  uint32_t unfinished = 0;  // how many blocks of the pass the worker has but has not finished
  // The largest number of blocks that the worker takes at once. It may get more if blocks need
  // exclusive use of parts of the model and the workers arrange among themselves who uses which
  // part when (BlockPlan::workers_reserve_columns).
  uint32_t max_blocks = 1;
  // The blocks that the worker has finished since its last call, each with its results, such as the
  // training loss on that block.
  std::vector<BlockDone> done;
  // If this is set on the leader, no worker gets another block until all have called Reduce. The
  // pass then stays open and the workers may continue it, for example after a checkpoint. This has
  // no effect with `fixed`.
  bool requests_pause = false;
  // The leader does not pause or stop the pass before it has assigned this many of its blocks under
  // the current membership. This has no effect with `fixed`.
  uint32_t urgent_blocks = 0;

  std::vector<uint32_t> blocks;  // out: the numbers of the assigned blocks
  // Out: the worker was refused a block although some are left, because the job is shutting down or
  // pausing.
  bool blocks_withheld = false;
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
  // The restart points made since the previous pass was closed. A restart point holds the variables
  // of a loop in the user's training program, from which a process that replaces a failed one can
  // continue that loop (progress_log.h). The points are recorded only if the call closes a pass,
  // and only those of the job's first worker are sent to other nodes, because all workers make the
  // same ones.
  std::vector<RestartPoint> restart_points;
  // The size of these points. Every worker sets it, so that all nodes know what is on its way.
  uint64_t restart_point_bytes = 0;

  PassTotals totals;  // out, if a pass is closed
  // Out, the same for all workers: the job is shutting down, so no further pass may begin.
  bool shutting_down = false;
};

// On the leader: begins or ends a period in which the job does not redistribute the model's
// parameters among the nodes. Such a rebalancing needs a change of the membership, which would
// interrupt the saving of a checkpoint or of the model. Periods may be nested, and all of them end
// when the membership changes.
struct DeferRebalancing : ClusterCall {
  explicit DeferRebalancing(bool begins_period)
      : ClusterCall(ClusterOp::defer_rebalancing), begins(begins_period) {}
  bool begins;  // false ends the period
};

// Asks the whole job to shut down gracefully, as SIGINT or SIGTERM from the user does.
struct StopJob : ClusterCall {
  StopJob() : ClusterCall(ClusterOp::stop) {}
};

// Reports that the worker has done its part of the job. The call returns when all workers of all
// nodes have called Finish.
struct Finish : ClusterCall {
  Finish() : ClusterCall(ClusterOp::finish) {}
};

// Reports that the worker has failed. The job ends on all nodes, with this text and the numbers of
// the node and the worker as the reason.
struct Fail : ClusterCall {
  Fail() : ClusterCall(ClusterOp::fail) {}
  std::string text;
  // If this is set, only this node leaves the job, provided that the job is set up to survive its
  // failure and at least `cluster.min_nodes` nodes (a setting) remain.
  bool node_only = false;
  ErrorCode code = ErrorCode::job_failed;  // the error code with which the job ends on all nodes
};

}  // namespace hemiola
