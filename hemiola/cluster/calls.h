// What a worker may ask of its node's cluster machine.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/cluster/progress_log.h"
#include "hemiola/core/block_plan.h"
#include "hemiola/core/state_machine.h"

namespace hemiola {

enum class ClusterOp : uint8_t { begin, next_block, reduce, finish, fail };

struct ClusterCall : Call {
  explicit ClusterCall(ClusterOp o) : Call(StateMachineId::cluster), op(o) {}
  ClusterOp op;
};

// Where the job stands. When the view changes, the workers of all nodes end and begin again.
struct Begin : ClusterCall {
  Begin() : ClusterCall(ClusterOp::begin) {}
  // Out: a copy of this node's log. Only the leader's is sure to have all finished blocks.
  ProgressLog log;
  Duration elapsed;  // out, on the leader: how long the job has run
};

// The next blocks of pass `pass`, or none if all its blocks are dealt. Passes count from 0 and are
// worked in order. Each block goes to exactly one worker; blocks that are not done when the view
// changes are dealt again.
// plan: the same on every node. The leader learns it from its own workers.
// fixed: block b goes to worker b mod workers, a pure function (for bit-reproducible runs).
struct NextBlock : ClusterCall {
  NextBlock() : ClusterCall(ClusterOp::next_block) {}
  uint32_t pass = 0;
  uint64_t seed = 0;  // of the order in which blocks are dealt
  bool fixed = false;
  std::shared_ptr<const BlockPlan> plan;
  uint32_t holds = 0;           // blocks of the pass that the worker was given and has not done
  uint32_t most = 1;            // blocks that it takes at once
  std::vector<BlockDone> done;  // of this pass, by this worker, not reported before
  // On the leader: nobody gets another block until all workers have tried to close the pass. It
  // stays open, and they may go on with it.
  bool pauses = false;

  std::vector<uint32_t> blocks;  // out
  bool cut = false;              // out: a block is left, but the job ends or pauses
};

// The sum over all workers of the job, added in order of WorkerId (so the same bits everywhere).
// Every worker must call with the same `round` (0, 1, 2, ... in each view) and length. closes: this
// also ends the pass, and all get its totals. But if any worker was refused a block (`cut`), the
// pass stays open for all. REQUIRES: no worker works in that pass any more.
struct Reduce : ClusterCall {
  Reduce() : ClusterCall(ClusterOp::reduce) {}
  uint32_t round = 0;
  std::optional<uint32_t> closes;  // in, and out: none if the pass was cut
  bool cut = false;                // this worker was refused a block of the pass
  std::vector<BlockDone> done;     // as above
  std::vector<double> values;      // in, and out
  // The points made since the previous pass. They count only if the call closes a pass, and only
  // worker 0's are sent, because all workers make the same ones.
  std::vector<RestartPoint> restart_points;

  PassTotals totals;      // out, if a pass is closed
  bool winds_up = false;  // out, the same for all workers: the job is to end, no pass begins
};

// The worker has done its part. Done when all workers of all nodes have.
struct Finish : ClusterCall {
  Finish() : ClusterCall(ClusterOp::finish) {}
};

// The worker failed: the job ends on all nodes with this text and the names of node and worker.
struct Fail : ClusterCall {
  Fail() : ClusterCall(ClusterOp::fail) {}
  std::string text;
  bool alone = false;  // the others need not end: if they can continue, only this node leaves
  ErrorCode code = ErrorCode::job_failed;  // becomes JobOver::code on all nodes
};

}  // namespace hemiola
