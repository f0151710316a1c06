// One node's state of exact and local steps. It survives membership changes.
//
// Thread safety: it belongs to the event loop. The program uses it without a lock in two cases,
// in which the protocol keeps the event loop away from the same data:
//
// - It calls add() between an accepted claim and its report.
// - It uses the result after the commit of a step, until it asks to begin the next step. While the
//   node is late, that is a copy.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "hemiola/core/conviction.h"
#include "hemiola/device_sum.h"
#include "hemiola/steps/accumulator.h"
#include "hemiola/steps/calls.h"
#include "hemiola/steps/options.h"
#include "hemiola/steps/rows/held_rows.h"
#include "hemiola/steps/speed_estimate.h"

namespace hemiola::steps {

struct AddedRows {
  uint32_t index = 0;                  // of the micro-batch
  std::vector<RowGradient> gradients;  // times its weight
};

// A micro-batch that a device will add to its sum as soon as it has computed it.
struct Enqueued {
  MicroBatches of;
  uint64_t examples = 0;
  std::shared_ptr<MicroBatchSummary> summary;
};

// What a Coordinator leaves to the next one on the same node.
struct LeadersMemory {
  Duration usual_step;  // from the first arrival to the commit
  bool has_warned_of_several_at_once = false;
};

struct NodeSteps {
  NodeSteps(Options its_options, Host its_host)
      : options(std::move(its_options)),
        host(std::move(its_host)),
        accumulator(options, host.memory.get()) {
    open.ranges.resize(options.tensors.size());
    if (!options.tables.empty()) rows.emplace(options);
  }
  NodeSteps(const NodeSteps&) = delete;

  // `summary` is set if `what` has a device. If the job has tables, it must have arrived.
  void add(MicroBatches of, uint32_t micro_batches, const Contribution& what,
           std::shared_ptr<MicroBatchSummary> summary, std::vector<RowGradient> row_gradients);
  void collect_finished();  // moves them from `enqueued` to `added`
  bool has_sum() const { return !added.empty() || !enqueued.empty(); }
  void clear_sum();
  // Where the result of the open step, whose sum begins, is to be.
  ResultPlace place_of_result(const StepOutcome& outcome, bool is_alone) const;
  // Where the open step's result is to be copied, or null unless the node is late.
  float* copy_of_result();
  void commit(const OpenStep& next);  // REQUIRES: `uncommitted` is set
  void forget_steps_before(uint64_t step);

  const Options options;
  const Host host;
  Accumulator accumulator;
  std::optional<HeldRows> rows;  // if the job has tables

  // The program has an up-to-date copy of the model, or a snapshot of it.
  bool has_model = false;
  bool is_receiving_state = false;
  // See StepStatus.
  bool has_offered_state = false;
  bool knows_job = false;
  uint32_t late_steps = 0;

  SpeedEstimate speed;  // for the leader of the next generation
  LeadersMemory as_leader;

  // That of the last audit that raised no doubt, or else that in which this process began.
  std::optional<uint64_t> audited_step;
  bool needs_audit = true;
  bool is_newcomer = true;  // see ResultDigest
  // These are kept until the program takes them, because a verdict ends the generation.
  std::vector<Conviction> convictions;
  std::optional<OtherBits> other_bits;
  std::optional<StepsFailed> exclusion;

  OpenStep open;
  std::vector<MicroBatchReport> added;  // the micro-batches of the open step in the accumulator
  std::vector<AddedRows> added_rows;    // the same, if the job has tables
  std::deque<Enqueued> enqueued;        // further ones
  std::shared_ptr<DeviceSum> device;    // of the last contribution; if set, it has the sum instead
  bool waits_for_device = false;        // for the hang detector
  // Set while the accumulator has the whole result of the open step.
  std::optional<StepOutcome> uncommitted;
  // By step, from the one whose result the program may still use.
  std::map<uint64_t, std::shared_ptr<const CommittedStep>> committed;

  // The remaining members are for local steps, which also use `has_model`.
  LocalPlanning planning;
  // By step, from the program's current step on.
  std::map<uint64_t, Share> shares;

 private:
  DeviceSum::Units units(uint32_t terms) const;
  std::vector<uint32_t> dither_phases(uint32_t micro_batch) const;
  void add_rows(std::vector<RowGradient> gradients);

  // By step. They stay mapped, because a program may keep views of a result.
  std::map<uint64_t, Arena<float>> copies_, released_copies_;
};

}  // namespace hemiola::steps
