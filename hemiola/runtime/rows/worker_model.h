// One worker's tables and replicas, and the order in which they take part in a step or a
// synchronisation.
#pragma once

#include <functional>
#include <span>
#include <vector>

#include "hemiola/runtime/rows/borrowed_replicas.h"
#include "hemiola/runtime/rows/expiry_schedule.h"
#include "hemiola/runtime/rows/mirrored_replicas.h"
#include "hemiola/runtime/rows/table_pushes.h"
#include "hemiola/runtime/rows/table_reads.h"

namespace hemiola::runtime {

class WorkerModel {
 public:
  WorkerModel(const EngineConfig& config, uint32_t worker, const Declarations& declared,
              WorkerSlot& slot, Variables& variables);

  // In the program's first call. A process that `has_target` calls load() when it arrives there.
  void start(bool has_target);
  void load();
  void step(size_t examples);

  // To synchronise, all workers call flush(), sum its result, and pass the sums to settle(). Every
  // update is then visible to all and backed up. settle() returns whether there was any.
  std::vector<double> flush(WorkerGeneration& generation);
  bool settle(WorkerGeneration& generation, std::span<const double> sums, bool averages);
  // The same without the sum, for workers that know that they have trained.
  void end_training_pass(WorkerGeneration& generation);

  // Copies the arrays of Run::replica(), and later calls `action` while they have those values.
  void set_replicas_aside();
  void with_replicas_set_aside(const std::function<void()>& action);

  BlockStamps stamps;
  RowAccess access;
  OptimizerSteps optimizers;
  TableReads reads;
  TablePushes pushes;
  MirroredReplicas mirrored;
  BorrowedReplicas borrowed;
  ExpirySchedule expiry;

 private:
  void push_together(WorkerGeneration& generation);
  void swap_replicas();

  const Declarations& declared_;
  WorkerSlot& slot_;
  std::vector<std::vector<float>> set_aside_;  // by replica; an empty one stands for no change
};

}  // namespace hemiola::runtime
