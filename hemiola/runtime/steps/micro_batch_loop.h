// ExactSteps::micro_batches(): one exact or local step.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "hemiola/runtime/loops/boundaries.h"

namespace hemiola::runtime {

class MicroBatchLoop {
 public:
  MicroBatchLoop(WorkerSlot& slot, EpochRecords& records, ProgramModel& model, Arrivals& arrivals,
                 LocalSteps& local, TablePushes& pushes, Boundaries& boundaries,
                 MeteredWorker& meter)
      : slot_(slot),
        records_(records),
        model_(model),
        arrivals_(arrivals),
        local_(local),
        pushes_(pushes),
        boundaries_(boundaries),
        meter_(meter) {}

  std::optional<uint32_t> first(uint32_t count, uint32_t most_at_once);
  std::optional<uint32_t> next();
  bool contribute(const Contribution& contribution);
  uint32_t at_once() const { return computing_ ? computing_->count : 0; }
  bool is_audit() const { return is_audit_; }
  std::span<const UpcomingMicroBatch> upcoming() const { return upcoming_; }

 private:
  // A contribution to an exact step, on its way into the sum. An attempt may be repeated.
  struct Offer {
    steps::MicroBatches of;
    const Contribution& what;
    std::vector<steps::RowGradient> rows;
    std::shared_ptr<MicroBatchSummary> summary;  // if it is on a device
    bool is_charged = false, is_added = false;
  };

  void take_share();
  void next_exact();
  void take_next(bool only_if_leased);
  void end_computing();
  bool contribute_exact(Offer offer);
  void enqueue_if_leased(Offer& offer);
  void audit_or_claim(Offer& offer);
  void claim_and_add(WorkerGeneration& generation, Offer& offer, bool only_if_leased);
  static void charge(WorkerGeneration& generation, Offer& offer);
  void end_step(const steps::CommittedStep& step);
  bool meet(WorkerGeneration& generation);
  void require_valid(const Contribution& contribution) const;

  WorkerSlot& slot_;
  EpochRecords& records_;
  ProgramModel& model_;
  Arrivals& arrivals_;
  LocalSteps& local_;
  TablePushes& pushes_;
  Boundaries& boundaries_;
  MeteredWorker& meter_;
  std::optional<steps::MicroBatches> computing_;  // it awaits its contribute()
  std::shared_ptr<MicroBatchSummary> on_device_;  // of the last one, if it may be unfinished
  bool is_audit_ = false;
  Instant began_;  // the current one
  std::vector<UpcomingMicroBatch> upcoming_;
};

}  // namespace hemiola::runtime
