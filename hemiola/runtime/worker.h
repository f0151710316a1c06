// One worker of a node: the implementation of a Run, the object through which the user's program
// calls the engine. It puts together the parts that implement the public calls.
//
// A worker has two sides, which worker_slot.h explains. The *program's side* is the thread that
// runs the user's program. The *engine's side* is a thread that is started anew in each
// *generation*, that is, whenever a node has failed, left or joined.
#pragma once

#include <exception>
#include <functional>
#include <optional>

#include "hemiola/run.h"
#include "hemiola/runtime/block_loops.h"
#include "hemiola/runtime/node_setup.h"
#include "hemiola/runtime/restartable_loops.h"
#include "hemiola/runtime/step_loops.h"

namespace hemiola::runtime {

// What a worker needs from its node.
struct WorkerHost {
  std::function<void()> has_declared;  // called when the program has declared its tables and model
  // The program has failed before it had declared its tables and model.
  std::function<void(const std::exception&)> cannot_declare;
  std::function<void()> leave;  // asks for this node to leave the job gracefully
};

// Throws `failure` if it is set and is not an Error. For an Error the caller reports the job's own
// outcome instead, because that also names the node.
void rethrow_unless_error(const std::exception_ptr& failure);

class Worker {
 public:
  // `setup` must outlive it. `id` is the worker's number in the job.
  Worker(const NodeSetup& setup, uint32_t id, WorkerHost host, MeteredWorker its_meter);

  // The program's side.

  // Runs `work` and finishes the run. If that fails, it fails the job and waits for its end.
  void run_program(const std::function<void(Run&)>& work);
  Result finish();
  // Returns when the job is over for this node.
  void fail(const std::exception& error);
  // Sets up synchronous training of a model that the program keeps itself (exact_steps.h).
  StepLoops& add_exact_steps(ExactModel model);
  // One worker of the job runs `action` while the others wait.
  void once(const std::function<void()>& action);
  void checkpoint();
  void save();
  // Calls `query` with the current WorkerGeneration and returns its result. It is repeated if the
  // generation ends meanwhile.
  template <class Query>
  auto ask(const Query& query) {
    decltype(query(std::declval<WorkerGeneration&>())) answer{};
    slot.until_done([&](WorkerGeneration& generation) { answer = query(generation); });
    return answer;
  }

  // The engine's side. Returns when the generation has ended.
  void serve(WorkerPort& port, NodeGeneration& node);

  // After run_program(), `result` is set if the program has finished, and `failure` if it has
  // thrown an exception of its own.
  std::optional<Result> result;
  std::exception_ptr failure;

  const NodeSetup& setup;
  const uint32_t id;
  Declarations declared;
  ProgramPosition position;
  MeteredWorker meter;
  WorkerSlot slot;
  RowCopies rows;
  ProgramReplicas replicas;
  RunFiles files;
  ExpirySchedule expiry;
  Operations operations;
  BlockLoops blocks;
  RestartableLoops loops;
  std::optional<StepLoops> steps;

 private:
  // Makes this node leave the job, because as a replacement process it cannot replay the program
  // correctly. Throws Error instead if too few nodes would remain.
  [[noreturn]] void withdraw(WorkerGeneration& generation);

  const WorkerHost host_;
  bool has_withdrawn_ = false;
};

}  // namespace hemiola::runtime
