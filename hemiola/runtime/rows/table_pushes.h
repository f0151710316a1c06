// Table::push(). Each part counts once, however often a membership change interrupts the call.
#pragma once

#include <span>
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

 private:
  void check_push(const TablePart& part) const;

  const Declarations& declared_;
  WorkerSlot& slot_;
  RowAccess& access_;
  const BlockStamps& stamps_;
  OptimizerSteps& optimizers_;

  // Scratch space.
  std::vector<Client::Update> pushes_;
  std::vector<OptimizerStep> steps_;  // by part
};

}  // namespace hemiola::runtime
