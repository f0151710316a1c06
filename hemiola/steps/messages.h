// The messages of exact and local steps, except the values of sums, and those in machines.h,
// result_digest.h and rows/. They travel over reliable streams. Checkpoints have
// OpenStep and StepOutcome too, so their fields must not change. A NodeId here is
// a rank. decode() throws Error for a malformed body.
#pragma once

#include <cstdint>
#include <optional>
#include <ranges>
#include <string>
#include <vector>

#include "hemiola/core/fields.h"
#include "hemiola/core/types.h"
#include "hemiola/error.h"
#include "hemiola/exact_steps.h"
#include "hemiola/steps/fixed_point.h"
#include "hemiola/steps/result_digest.h"
#include "hemiola/steps/rows/messages.h"
#include "hemiola/steps/speed_estimate.h"

namespace hemiola::steps {

inline constexpr NodeId kLeader{0};

// Kind::open_step, leader -> all: the job is now working on this step, and all earlier ones are
// committed.
struct OpenStep {
  uint64_t step = 0;
  // How often the step was repeated because a tensor did not fit its range.
  uint32_t repeats = 0;
  std::vector<Range> ranges;  // by tensor

  auto fields() { return std::tie(step, repeats, ranges); }
};

// Consecutive micro-batches that a node computes at once. They count together or not at all.
struct MicroBatches {
  uint32_t first = 0, count = 1;

  uint32_t last() const { return first + count - 1; }
  bool contains(uint32_t index) const { return index - first < count; }
  auto indices() const { return std::views::iota(first, first + count); }
  bool operator==(const MicroBatches&) const = default;
};

// What a node has added to its sum. For an averaged tensor, `largest` includes the factor `weight`.
struct MicroBatchReport {
  MicroBatches of;
  uint64_t examples = 0;
  double weight = 0;  // its weight in the step's weighted means of gradients and of `values`
  // Numbers of which the program wants the mean, such as the loss.
  std::vector<double> values = {};
  // By tensor. One more element, kNotFinite, follows if the gradient of a table's row is not
  // finite.
  std::vector<Exponent> largest = {};
  uint64_t row_bytes = 0;  // of the rows' gradients

  auto fields() { return std::tie(of, examples, weight, values, largest, row_bytes); }
};

// Kind::micro_batches_added, node -> leader.
struct MicroBatchesAdded {
  std::vector<MicroBatchReport> reports;

  auto fields() { return std::tie(reports); }
};

// How far ahead the leader has planned local steps.
struct LocalPlanning {
  uint64_t planned_steps = 0;  // all steps below this number are planned
  // The programs pause when they have done this many steps. It is 0 until a pause is planned.
  uint64_t pause_at = 0;
};

// Kind::step_status, node -> leader, at the start of each generation.
struct StepStatus {
  bool has_model = false;  // false in a new process, until it has received the model
  OpenStep open;
  std::vector<MicroBatchReport> added;  // the micro-batches in its sum of the open step
  LocalPlanning planning;
  double micro_batch_seconds = 0;  // as far as they are known
  bool needs_audit = false;        // it has had none, or its last one was interrupted
  bool has_offered_state = false;  // at the position at which its program still waits
  bool knows_job = true;           // if not, `open` is meaningless, and it lacks the grid
  bool is_newcomer = false;        // see ResultDigest
  uint32_t late_steps = 0;         // for how many more it may be late
  RowStatus rows = {};
  std::vector<MicroBatches> enqueued = {};  // further ones in its sum, whose reports will follow

  auto fields() {
    return std::tie(has_model, open, added, planning, micro_batch_seconds, needs_audit,
                    has_offered_state, knows_job, is_newcomer, late_steps, rows, enqueued);
  }
};

// Whose model is replaced if it has drifted from that of most machines. The leader's is the one
// that is saved.
enum class Repair : uint8_t { none, of_leader, of_all };

// Kind::arrival, node -> leader: the node's program has reached a step or a collective operation.
struct Arrival {
  // The next three members are the position in the program, which must be equal on all nodes.
  uint32_t operations_done = 0;
  uint64_t steps_done = 0;
  uint32_t micro_batches = 0;  // how many the step has; 0 at a collective operation

  std::optional<ResultDigest> model = {};  // of its weights, if the nodes compare their models here
  RestOfState rest = {};
  uint32_t registered_state = 0;  // its hash, or 0 (runtime/worker/state_comparison.h)
  Repair repair = Repair::none;
  bool can_afford_repair = false;  // see Tuning::repair_budget
  bool promises_equal_bits = false;
  bool wants_pause = false;  // asks the leader to set StepOutcome::pause
  // Describes the open loop of steps and its data, if any. It must be equal on all nodes too.
  std::string loop = {};
  uint32_t most_at_once = 1;  // in this step

  bool is_step() const { return micro_batches > 0; }
  auto fields() {
    return std::tie(operations_done, steps_done, micro_batches, model, rest.hash, rest.norms,
                    repair, can_afford_repair, promises_equal_bits, wants_pause, loop,
                    registered_state, most_at_once);
  }
};

// Kind::proceed, leader -> node, answers an Arrival.
struct Proceed {
  Duration time_of_transfers;  // of states, so far at this position
  // At this step. The programs then keep their copies of the state, and compare their models again
  // at the next.
  bool has_late_members = false;
  bool states_differ = false;  // then all programs get this answer, and compare them

  auto fields() { return std::tie(time_of_transfers, has_late_members, states_differ); }
};

// Kind::replay_time, late member -> leader.
struct ReplayTime {
  Duration shortest;

  auto fields() { return std::tie(shortest); }
};

// Kind::save_state, leader -> a node whose program waits after its Arrival, without `snapshot`.
// With it, Kind::state_offer from that node to each of `to`.
struct StateOffer {
  std::vector<NodeId> to;
  NodeId donor;
  uint64_t snapshot = 0;  // its id

  auto fields() { return std::tie(to, donor, snapshot); }
};

// Kind::steps_failed, leader -> node: the node cannot continue.
struct StepsFailed {
  std::string why;
  ErrorCode code = ErrorCode::invalid_input;

  auto fields() { return std::tie(why, code); }
};

// Kind::assignment, leader -> node: compute the micro-batches `leased` of the open step, and then
// `last`. Only `last` needs a Claim.
struct Assignment {
  MicroBatches last;
  // The micro-batches that are planned for this node later, so that it can prefetch their data.
  std::vector<UpcomingMicroBatch> upcoming = {};
  std::vector<MicroBatches> leased = {};
  bool is_lease = false;  // then no other node gets `last` either, and its Claim needs no answer

  auto fields() { return std::tie(last, upcoming, leased, is_lease); }
};

// Kind::audit_request, leader -> node: compute this micro-batch of the open step before any other,
// and send an AuditAnswer instead of adding it.
struct AuditRequest {
  uint32_t index = 0;
  bool is_to_all = false;

  auto fields() { return std::tie(index, is_to_all); }
};

// Kind::lease_returned, node -> leader, answers Kind::revoke_lease, which has no body. The node
// keeps the first unfinished MicroBatches, which it will claim, and gives up the `count` that
// follow. It does not answer if it has already claimed its last micro-batch.
struct LeaseReturned {
  uint32_t count = 0;

  auto fields() { return std::tie(count); }
};

// Kind::claim, node -> leader, and Kind::claim_answer, leader -> node.
struct Claim {
  uint64_t step = 0;
  MicroBatches of;
  bool ends_lease = false;  // it needs no answer
  // What the node has computed since its assignment arrived, and in what time. That is nothing if
  // this claim is from an earlier assignment.
  Computed computed = {};
  Duration spent = {};
  bool runs_ahead = false;  // of a device, so that it would lose time by waiting for an answer
  bool accepted = false;    // in the answer

  auto fields() { return std::tie(step, of, ends_lease, computed, spent, runs_ahead, accepted); }
};

// Kind::begin_sum, leader -> all: every micro-batch is in the sum of one node. The message has all
// results of the step except the tensors.
struct StepOutcome {
  uint32_t micro_batches = 0;
  StepTotals totals;
  std::vector<Exponent> largest;  // by tensor
  // All programs should wait for each other before the next step, to write a checkpoint or to stop.
  bool pause = false;
  bool had_late_members = false;

  // What a checkpoint keeps.
  auto lasting_fields() {
    return std::tie(micro_batches, totals.examples, totals.weight, totals.values, largest, pause);
  }
  auto fields() { return std::tuple_cat(lasting_fields(), std::tie(had_late_members)); }
};

// Kind::sums_ready, node -> its neighbours (machine_sum.h).
struct SumsReady {
  bool contributes = false;
  uint32_t ranges = 0;

  auto fields() { return std::tie(contributes, ranges); }
};

// Kind::local_step_begun, node -> leader.
struct LocalStepBegun {
  uint64_t step = 0;
  uint32_t micro_batches = 0;      // of the whole step
  bool wants_pause = false;        // asks the leader to set LocalPlanning::pause_at
  double micro_batch_seconds = 0;  // in the previous step, with the optimizer; 0: not measured
  uint32_t most_at_once = 1;

  auto fields() {
    return std::tie(step, micro_batches, wants_pause, micro_batch_seconds, most_at_once);
  }
};

// The micro-batches `first` to `end` - 1 of a step that has `total` micro-batches.
struct Share {
  uint32_t first = 0, end = 0, total = 1;

  bool empty() const { return first == end; }
  // Rescales this share for a step that has `micro_batches` instead of the expected `total`.
  Share of(uint32_t micro_batches) const {
    const auto scaled = [&](uint64_t n) {
      return static_cast<uint32_t>(n * micro_batches / total);
    };
    return {scaled(first), scaled(end), micro_batches};
  }
};

// Kind::local_step_plan, leader -> node: the node's share of step planning.planned_steps - 1. After
// a membership change the leader repeats `planning` with an empty share, which does not replace a
// share that the node already has.
struct LocalStepPlan {
  LocalPlanning planning;
  Share share;

  auto fields() { return std::tie(planning, share); }
};

// Kind::state_request, Kind::state_received and Kind::copies_received (all node -> leader) have no
// body, nor have Kind::discard_sum and its answer Kind::sum_discarded. Kind::rounding_grid is
// RoundingGrid::state(). Kind::convictions and Kind::other_bits (both leader -> all) are in
// core/conviction.h.

inline void require_well_formed(bool is_valid) {
  if (is_valid) return;
  throw Error("another node sent a malformed message during exact steps", ErrorCode::job_failed);
}

template <class Message>
Message decode(const Bytes& body) {
  std::optional<Message> message = try_decode<Message>(body);
  require_well_formed(message.has_value());
  return std::move(*message);
}

}  // namespace hemiola::steps
