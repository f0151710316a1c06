// One worker of a node: the implementation of a Run, the object through which the user's training
// code (the *program*) calls Hemiola's library (the *engine*). It puts together the parts that
// implement the methods of Run. A *table* is a matrix of parameters that the engine stores. Before
// it trains, the program *declares* its tables and any parameters that it keeps in its own memory,
// that is, describes them to the engine.
//
// A worker has two sides, which worker_slot.h explains. The *program's side* is the thread that
// runs the user's program. The *engine's side* is a thread that is started anew in each
// *generation*, which is a period in which no node fails, leaves or joins. That thread only
// provides the worker's connection to the job for that generation, a WorkerGeneration, and waits
// while the program's side uses it.
#pragma once

#include <exception>
#include <functional>
#include <optional>

#include "hemiola/run.h"
#include "hemiola/runtime/loops/block_loops.h"
#include "hemiola/runtime/loops/restartable_loops.h"
#include "hemiola/runtime/node/node_setup.h"
#include "hemiola/runtime/step_loops.h"

namespace hemiola::runtime {

// What a worker needs from its node.
struct WorkerHost {
  std::function<void()> on_declared;  // called when the program has declared its tables and model
  // Called if the program fails before it has declared its tables and model.
  std::function<void(const std::exception&)> on_declaration_failed;
  std::function<void()> leave;  // asks for this node to leave the job gracefully
};

// Throws `failure` if it is set and is not an Error, the engine's own exception type. For an Error
// the caller of this function instead reports the failure with which the whole job has ended,
// because that message also names the node that has failed.
void rethrow_unless_error(const std::exception_ptr& failure);

class Worker {
 public:
  // `setup` has the node's settings, and must outlive this object. `id` is the worker's number in
  // the job.
  Worker(const NodeSetup& setup, uint32_t id, WorkerHost host, MeteredWorker worker_meter);

  // The program's side.

  // Runs the program `work`, and then finish(). An exception from either is passed to fail().
  void run_program(const std::function<void(Run&)>& work);
  // Waits for all workers, and saves the model and a summary of the training's results.
  Result finish();
  // Reports a failure as WorkerGeneration::fail() does. Returns when the job is over for this node.
  // A failure during the declarations is only passed to WorkerHost::on_declaration_failed.
  void fail(const std::exception& error);
  // Sets up synchronous training of a model that the program keeps itself. The steps are *exact* in
  // that their result depends neither on the number of nodes nor on failures (exact_steps.h).
  StepLoops& add_exact_steps(ExactModel model);
  // One worker of the job runs `action` while the others wait.
  void once(const std::function<void()>& action);
  // Writes a checkpoint now, in addition to the periodic ones.
  void checkpoint();
  // Saves the tables as the trained model now, in place of an earlier one.
  void save();
  // Calls `query` with the current WorkerGeneration and returns its result. The call is repeated if
  // the generation ends meanwhile.
  template <class Query>
  auto query_generation(const Query& query) {
    decltype(query(std::declval<WorkerGeneration&>())) answer{};
    slot.until_done([&](WorkerGeneration& generation) { answer = query(generation); });
    return answer;
  }

  // The engine's side. `port` is the worker's interface to its node's event loop, and `node` is
  // what the node's workers share in this generation. Returns when the generation has ended.
  void serve(WorkerPort& port, NodeGeneration& node);

  // After run_program(), `result` is set if the program has finished, and `failure` if it has
  // thrown an exception before the job was over.
  std::optional<Result> result;
  std::exception_ptr failure;

  const NodeSetup& setup;
  const uint32_t id;
  Declarations declared;           // the tables and the model that the program has declared
  ProgramPosition position;        // the program's progress, such as its completed loops
  MeteredWorker meter;             // measures how the worker spends its time
  WorkerSlot slot;                 // where the engine's side puts the WorkerGeneration
  RowCopies rows;                  // copies rows between the tables and the program's memory
  ProgramReplicas replicas;        // averages the program's copy of the model with other copies
  RunFiles files;                  // writes checkpoints, the model and the summary
  ExpirySchedule expiry;           // decides when to remove rows that are no longer updated
  Operations operations;           // collective operations, such as sums and barriers
  BlockLoops blocks;               // loops over the parts of the data that this worker is assigned
  RestartableLoops loops;          // loops, as over epochs, that a restarted process can continue
  std::optional<StepLoops> steps;  // set by add_exact_steps()

 private:
  // Runs the action of once(). Returns false, after a pause, if it has found the disk full.
  bool try_action(const std::function<void()>& action, DiskWait& wait);
  // A process that replaces a failed one reruns the program to catch up with the other processes.
  // If it reads a table on the way, it would get newer values than they did. This function is then
  // called, and makes the node leave the job. Throws Error instead if fewer than
  // `cluster.min_nodes` nodes would remain.
  [[noreturn]] void withdraw(WorkerGeneration& generation);

  const WorkerHost host_;
  bool has_withdrawn_ = false;
};

}  // namespace hemiola::runtime
