// Table::push(). Each part counts once, however often a membership change interrupts the call.
#pragma once

#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "hemiola/runtime/rows/optimizer_steps.h"
#include "hemiola/runtime/rows/row_access.h"
#include "hemiola/runtime/worker/worker_slot.h"

namespace hemiola::runtime {

class TablePushes {
 public:
  TablePushes(const Declarations& declared, WorkerSlot& slot, RowAccess& access,
              const BlockStamps& stamps, OptimizerSteps& optimizers)
      : declared_(declared),
        slot_(slot),
        access_(access),
        stamps_(stamps),
        optimizers_(optimizers) {}

  void push(std::span<const TablePart> parts);

  // Under exact steps, pushes are only collected, and only between these two calls.
  void begin_micro_batch() { gradients_.emplace(); }
  std::vector<steps::RowGradient> end_micro_batch() { return *std::exchange(gradients_, {}); }

 private:
  void check_push(const TablePart& part) const;
  void collect(const TablePart& part);

  const Declarations& declared_;
  WorkerSlot& slot_;
  RowAccess& access_;
  const BlockStamps& stamps_;
  OptimizerSteps& optimizers_;
  std::optional<std::vector<steps::RowGradient>> gradients_;

  // Scratch space.
  std::vector<Client::Update> pushes_;
  std::vector<OptimizerStep> steps_;  // by part
};

}  // namespace hemiola::runtime
