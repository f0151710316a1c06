// The options of exact and local steps. Except for the Host, they are equal on all nodes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "hemiola/core/memory/shared_memory.h"
#include "hemiola/core/parallel_for.h"
#include "hemiola/core/step_sample.h"
#include "hemiola/core/types.h"
#include "hemiola/exact_steps.h"
#include "hemiola/table/options/options.h"

namespace hemiola::steps {

// Deliberate defects for negative controls.
enum class Sabotage : uint8_t {
  none,
  accepts_duplicates,  // a micro-batch that was computed twice is added twice
  // After a membership change, a node does not report the micro-batches that it has added.
  forgets_added,
  reports_first_of_several,  // or only the first of those that it has computed at once
  commits_early,        // a step counts as complete as soon as one node has the all-reduce's result
  ignores_overflow,     // a step is not repeated if its values do not fit the fixed-point range
  forgets_plans,        // after a membership change, local steps are planned a second time
  keeps_revoked_lease,  // a node adds leased micro-batches that the leader has taken back
  forgets_grid,         // a new node does not get the state of the grid
  ignores_fall,  // a step is not repeated if its gradients have become too small for the grid
  // With late members:
  commits_without_late,  // a step is committed before they have its result
  ignores_late_commit,   // a new leader ignores a commit that only they have seen
  overwrites_results,    // a late program finds the latest result instead of that of its step
  skips_late_audit,      // a member that has caught up gets work at once
  // With sums on a device:
  repeats_onto_old_sum,    // the sum is not cleared when a step is repeated
  forgets_enqueued,        // like forgets_added, for those that the device has not finished
  reports_only_in_calls,   // what a device has finished is reported only by the program's next call
  claims_at_launch,        // a node asks for more work before its device has finished its lease
  sums_before_download,    // the all-reduce does not wait for the download
  overlaps_copies,         // it does not wait for the copies of an earlier generation
  finishes_before_copies,  // a node reports its result while that is being copied
  hides_hung_device,       // a node that waits for its device does not count as holding up the job
  never_downloads,         // a node keeps its sum on the device although it is not alone
  // In the all-reduce:
  keeps_stale_sums,         // a tensor that a node has not used keeps the sum of an earlier step
  ignores_late_neighbours,  // a delegate does not wait until its neighbours' sums are ready
  offers_range_early,       // neighbours copy a range that is not complete
  finishes_before_readers,  // a node does not wait until its ranges have been copied
  hides_failed_mapping,     // a node that cannot read a neighbour's memory stays in its machine
  // With tables:
  answers_early,               // a holder answers a read before it has applied the previous step
  answers_late,                // or after it has applied the reader's step
  reports_before_gradients,    // a holder's result does not wait for all gradients of its rows
  forgets_to_resend,           // gradients are not sent again in a new generation
  sums_stale_gradients,        // those of a step's earlier attempts count too
  drops_update_before_resume,  // although another node may have committed it
  sums_in_order_of_arrival,
  forgets_push_counts,  // a partition is copied without them
};

// Tests change these values, so that a small job behaves like a large one.
struct Tuning {
  size_t chunk_values = size_t{32} << 10;  // most values in an all-reduce message
  // How much of its partial sums a node sends ahead of the results: what 1 Gbit/s carries in a
  // round trip of 270 ms. A job with many machines may exceed this, so that each has a chunk to
  // work on.
  size_t window_bytes = size_t{32} << 20;
  // Leases are sized so that the leader makes an assignment at about this interval, however many
  // nodes there are.
  Duration time_between_assignments = microseconds(300);
  double audit_budget = 0.01;  // the slowest node's share of time for audits that find nothing
  // The share of time for repairs of rounding. Each transfer of the state, also that of a join,
  // shows what one would cost.
  double repair_budget = 0.01;
  // The others wait for a new member after so many steps, or once its memory is full of results.
  uint32_t most_late_steps = 16;
  size_t row_piece_bytes = size_t{1} << 20;  // in a message of tables
  // See rows/planner.h. The size of the rounds adapts, but not to a time below `shortest_round`.
  size_t first_round_bytes = size_t{4} << 20;
  Duration shortest_round = milliseconds(50);
  Sabotage sabotage = Sabotage::none;
};

// Whose steps the rounds of an averaging scheme wait for.
enum class Rounds : uint8_t { need_nobody, need_each_node_sometimes, need_all_nodes };

struct Options {
  std::vector<SummedTensor> tensors;
  SumPrecision precision = SumPrecision::fixed64;
  uint32_t bits = 0;  // of sync.compress, which needs SumPrecision::fixed64; 0 without it
  Tuning tuning = {};
  bool only_warns = false;  // of a node whose results differ
  // Of the averaging scheme, for local steps.
  StepWork local_work = {.kind = StepWork::Kind::local};
  Rounds rounds = Rounds::need_nobody;
  std::vector<TableOptions> tables = {};
  uint32_t copies = 1;  // of each row
};

// What the driver provides for the all-reduce.
struct Host {
  ParallelFor parallel_for = serial_for;
  std::shared_ptr<SharedMemory> memory = nullptr;  // on all nodes or on none
};

}  // namespace hemiola::steps
