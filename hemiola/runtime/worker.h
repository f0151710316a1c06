// The implementation of a Run. It owns the parts of one worker, each of which uses only those that
// are declared before it. worker_slot.h explains its two sides.
#pragma once

#include <exception>
#include <functional>
#include <optional>

#include "hemiola/run.h"
#include "hemiola/runtime/files/full_disk.h"
#include "hemiola/runtime/loops/block_loops.h"
#include "hemiola/runtime/loops/epoch_loop.h"
#include "hemiola/runtime/node/node_setup.h"
#include "hemiola/runtime/steps/micro_batch_loop.h"
#include "hemiola/runtime/steps/step_loop.h"
#include "hemiola/runtime/worker/same_job.h"

namespace hemiola::runtime {

// For an Error the caller reports the job's failure instead, which also names the node.
void rethrow_unless_error(const std::exception_ptr& failure);

class Worker {
 public:
  // `on_declared` gets null when the declarations are complete, or a failure before that.
  Worker(const NodeSetup& setup, uint32_t id,
         std::function<void(const std::exception*)> on_declared, MeteredWorker worker_meter);

  // The program's side.

  // Runs `work` and finish(), and sets `result` or, unless the job was over, `failure`.
  void run_program(const std::function<void(Run&)>& work);
  Result finish();
  // Returns when the job is over for this node.
  void fail(const std::exception& error);
  // A collective call of the program. A process on its way gets the job's result.
  std::vector<double> collective(const Operations::Call& call);
  void once(const std::function<void()>& action);
  void save();
  template <class Query>
  auto query_generation(const Query& query) {
    decltype(query(std::declval<WorkerGeneration&>())) answer{};
    slot.until_done([&](WorkerGeneration& generation) { answer = query(generation); });
    return answer;
  }

  // The engine's side. Returns when the generation has ended.
  void serve(WorkerPort& port, NodeGeneration& node);

  std::optional<Result> result;
  std::exception_ptr failure;

  const NodeSetup& setup;
  const EngineConfig& config = setup.engine();
  const uint32_t id;
  Declarations declared{config};
  MeteredWorker meter;
  WorkerSlot slot;

  Variables variables;
  EpochRecords records{variables};
  PositionTracker position{variables, records};
  ProgressDisplay display{declared, position};

  WorkerModel model{config, id, declared, slot, variables};
  ProgramModel program{model.borrowed, variables};
  StateComparison state_comparison;
  Arrivals arrivals{position, program, model.borrowed, state_comparison};
  LocalSteps local{records, meter};

  CheckpointWriter checkpoints{config, declared, position, records, model.borrowed, program};
  ResultWriter results{config,  declared,       variables,   position,
                       records, model.borrowed, checkpoints, display};
  Operations operations{id,       slot,  position,    model,           program,
                        arrivals, local, checkpoints, state_comparison};
  Boundaries boundaries{slot,    meter,      position,    records, model,
                        program, operations, checkpoints, results, state_comparison};

  SameJob same_job{setup, declared, slot, position, operations, boundaries};

  EpochLoop epochs{declared, slot, position, records, program, operations, results, boundaries};
  BlockPass pass{config,     declared,    variables,  position, model,
                 operations, checkpoints, boundaries, display};
  BlockLoops blocks{config, declared, slot, position, records, model, operations, boundaries, pass};
  StepLoop steps{config.sync, slot,  variables,  position,   program, model.borrowed,
                 arrivals,    local, operations, boundaries, display};
  MicroBatchLoop micro_batches{slot,  records,      program,    arrivals,
                               local, model.pushes, boundaries, meter};

 private:
  // Runs the action of once(). Returns false, after a pause, if it has found the disk full.
  bool try_action(const std::function<void()>& action, DiskWait& wait);

  const std::function<void(const std::exception*)> on_declared_;
};

}  // namespace hemiola::runtime
