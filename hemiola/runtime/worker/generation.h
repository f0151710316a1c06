// What a node and its workers have during one *generation*, the time between two changes of the
// membership. The membership is the set of nodes, and changes when a node fails, leaves or joins.
//
// The communication protocols do not handle the loss of a node themselves. Instead, a change of the
// membership aborts every call in which a worker waits, with the exception JobEnded. It also
// rearranges the node's tables (matrices of parameters), and replaces the state machines that
// implement the protocols. Everything that points into them is collected here, and is built anew
// for the next generation. What must outlive a generation is in ProgramPosition, which records how
// far a worker has come in the user's training program.
//
// A *pass* is one collective operation, such as a loop over the data or a sum over all workers.
// Each is an entry of the progress log, the job's record of completed work (operations.h).
// *Closing* a pass records its result there. A *run* is one training from start to end, which may
// be stopped and *resumed* from a checkpoint by new processes. The *leader* is the node that
// coordinates it.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "hemiola/cluster/calls.h"
#include "hemiola/events/summary.h"
#include "hemiola/runtime/loops/block_client.h"
#include "hemiola/runtime/loops/program_position.h"
#include "hemiola/runtime/rows/shared_state.h"
#include "hemiola/runtime/worker/metered_worker.h"
#include "hemiola/storage/checkpoint.h"

namespace hemiola {
class ModelSaver;
namespace steps {
struct NodeSteps;
}
}  // namespace hemiola

namespace hemiola::runtime {

class MemoryWatch;
class RunReport;

// A node's measurements outside of its workers. The run's final report, summary.json, has their sum
// over all nodes.
struct NodeCounters {
  uint64_t bytes_sent = 0;
  uint64_t messages = 0;
  double cpu_seconds = 0;
};

// A copy of the records (times and metrics) of complete epochs, taken from the node's first worker.
// Another thread reads it for an *emergency checkpoint*, which the nodes write when the job cannot
// continue.
class RecordArchive {
 public:
  // `records` are those of all epochs that are complete at the start of `pass`.
  void update(std::span<const EpochRecord> records, uint32_t pass);
  // Returns the records of the epochs that were complete at the start of `pass`.
  std::vector<EpochRecord> complete_at(uint32_t pass);

 private:
  std::mutex mutex_;
  std::vector<std::pair<uint32_t, EpochRecord>> records_;  // with the `pass` of its first update()
};

// What the workers of a node share. The model is in `tables`, in `replicas` (complete copies that
// are averaged), or in the user's program. In the last case, `steps` sums the program's gradients
// over all nodes (step_loops.h), or Hemiola averages the program's own arrays in place, and calls
// them `borrowed_replicas`. A program with borrowed replicas may also have `steps`, or tables that
// it updates directly.
struct NodeGeneration {
  TableSet& tables;
  // If set, these are trained, and the model is copied into the tables only to be saved.
  ReplicaSet* replicas = nullptr;
  ReplicaSet* borrowed_replicas = nullptr;  // arrays of the program (program_replicas.h)
  // If set, the parameters are in the program's own memory, such as PyTorch tensors.
  steps::NodeSteps* steps = nullptr;
  uint64_t number = 0;           // of the generation
  std::string folder = {};       // where the run's results are written
  uint32_t planned_workers = 1;  // the worker count at the start, before any resume
  StepCost cost = {};            // a step's time in the simulator, and injected faults
  // Returns the node's measurements since it started.
  std::function<NodeCounters()> counters = {};
  // The node collects measurements of how its workers spend their time, for the run's performance
  // report (record/state_machine.h).
  bool is_recorded = false;
  RunReport* report = nullptr;         // reports the run's progress; only on the leader
  ModelSaver* saver = nullptr;         // saves the model; set on all nodes or on none
  Checkpoints* checkpoints = nullptr;  // set on all nodes or on none
  RecordArchive* archive = nullptr;    // set with `checkpoints`
  MemoryWatch* memory = nullptr;       // detects low memory; set if the job trains tables

  // Set only if no work had begun before this generation: the pass at which the job starts, which
  // is 0 unless it resumes from a checkpoint. This node's tables then begin with the initial or
  // restored values. With `steps`, the first training step clears it.
  std::optional<uint32_t> first_pass = {};
  // The number of epochs that were complete when this run started or resumed.
  uint32_t first_epoch = 0;
  // The job begins in this generation, and not from a checkpoint or a saved model.
  bool has_initial_values = false;
  bool joined_running_job = false;  // this process, in this or an earlier generation
  // Whether the run's results are on disk, and if so whether the job stopped early.
  Concluded concluded = Concluded::not_yet;  // written by the node's first worker
  // For each worker of this node, its times and counters in earlier generations.
  std::vector<WorkerTotals> earlier_totals = {};
  std::atomic<uint64_t> examples_done{0};  // by this node's workers
};

// One worker's connection to the job. Thread safety: used by one thread at a time. The thread of
// the user's program gets it through a WorkerSlot, which ensures this (worker_slot.h).
class WorkerGeneration {
 public:
  // `declared` lists the tables and replicas that the program has registered with Hemiola.
  WorkerGeneration(WorkerPort& worker_port, NodeGeneration& node_generation,
                   const Declarations& declared, const ProgramPosition& position,
                   MeteredWorker& worker_meter);

  // Fetches the job's progress log and waits for all other workers. Unless the run's results are
  // written already, it also checks the node's memory and runs the callbacks that the program has
  // registered for the start of each generation (Hook::When::start).
  void begin();

  // This node's id, and the job's numbers of nodes and workers.
  const Place& place() const { return node.tables.place(); }
  // Worker 0 runs on the leader, and does the work that only the leader does.
  bool is_leader() const { return port.worker().value == 0; }
  bool is_first_of_node() const { return port.worker() == place().first_worker(); }
  // Whether this process has joined a running job, and an older one is left to carry on.
  bool is_newcomer() const { return node.joined_running_job && place().self != NodeId{0}; }
  // Reports a failure and throws JobEnded, so the program cannot catch it and go on. An Error ends
  // the job, because every worker would throw it, unless it is about a newcomer's input. Otherwise
  // only this node leaves, if the others can continue.
  [[noreturn]] void fail(const std::exception& error);
  RunReport* report() const { return is_leader() ? node.report : nullptr; }
  // Shows a warning to the user. Only the leader's call has an effect, so all workers may call it.
  void warn(std::string_view line) const;
  // Tells the report that a resumed job has passed the position of its checkpoint, and now does
  // work that no earlier execution has saved (RunReport::begin_new_work()). As for warn(), all
  // workers may call it.
  void begin_new_work() const;
  // The job has already completed the collective operation that this worker will call next, as
  // happens in a process that has joined late. The worker then gets its result from the log.
  bool catching_up() const { return position_.pass < log().pass(); }
  // The progress log as it was when the generation began.
  const ProgressLog& log() const { return begin_.log; }
  // On the leader: the log as it is now, and for how long the job has run.
  std::pair<ProgressLog, Duration> current_log();
  double job_seconds() { return begin_.elapsed.seconds() + (port.now() - began_).seconds(); }

  // The element-wise sum over all workers. It is not recorded in the progress log, so a new
  // generation knows nothing of it.
  std::vector<double> sum(std::vector<double> values);
  // Whether any worker has passed true.
  bool any(bool own) { return sum({own ? 1.0 : 0.0})[0] > 0; }
  Checkpoints::Sum sum_function() {
    return [this](std::vector<double> values) { return sum(std::move(values)); };
  }
  // A sum that also closes the current pass and records its result in the progress log. Returns
  // nothing if the pass stays open, because the scheduler, which assigns blocks (parts of the data)
  // to workers, has held some back in order to pause for a checkpoint or to stop the job. `done`
  // lists the blocks that this worker has finished and not reported yet.
  std::optional<PassTotals> close_pass(std::vector<double> values, std::vector<BlockDone> done);
  // The leader may also begin a new generation with the same nodes, to spread the rows of the
  // tables evenly over them. defer_rebalancing() prevents this until allow_rebalancing(), because
  // it would interrupt the saving of results. Calls may be nested.
  void defer_rebalancing();
  void allow_rebalancing();
  // Asks the job to stop if the growth of this node's tables is about to exhaust its memory
  // (memory_limit.h). It is cheap enough to call for every block.
  void watch_memory();
  // Whether the job was asked to stop. Every sum() updates this, so all workers learn it together.
  bool stopping() const { return reduce_.shutting_down; }

  // This worker's times and counters. totals() covers only this generation, and earlier_totals()
  // those before it.
  WorkerTotals totals();
  WorkerTotals& earlier_totals() {
    return node.earlier_totals[port.worker().value - place().first_worker().value];
  }
  // How many of the rows that this worker read in this generation were stored on this node, found
  // in its cache or fetched from another node, and how stale they were.
  record::ProcessUsage row_reads() const;
  // The time spent in injected stalls (NodeGeneration::cost) and in waiting for other workers.
  Duration blocked() const { return state->stalled() + state->waited() + averaging.waited; }
  // Takes no virtual time in the simulator, so that reporting the progress to the user, for which
  // it is called, does not change the run.
  double seconds_since_begin() { return (port.peek_time() - began_).seconds(); }

  WorkerPort& port;  // tells the time, and passes the worker's calls to the node's state machines
  NodeGeneration& node;
  MeteredWorker& meter;  // measures how the worker spends its time, for the performance report
  // `state` calls this after each training step, with the number of examples in that step.
  std::function<void(size_t examples)> after_step;
  const std::unique_ptr<SharedState> state;  // the worker's access to the model
  // Applies NodeGeneration::cost to each micro-batch if NodeGeneration::steps is set. For training
  // steps that access the model through `state`, that object applies the cost instead.
  StepCostInjector cost_injector;
  Duration idle, evaluating;  // time spent without work, and in evaluations
  BlockClient blocks;         // asks the scheduler for blocks

  // The state and statistics of averaging NodeGeneration::borrowed_replicas.
  struct Averaging {
    // False until the mean of all workers' replicas has been computed once in this generation.
    // Until then, the workers' steps start no averaging with other workers.
    bool is_running = false;
    Duration waited;        // the time spent waiting for averaging
    DelayHistogram delays;  // how many times averaging changed the replica during each step
    // The number of averaging rounds. The key is a phrase for the final report that says why a
    // round ended, for example because every worker that still had data had finished its step.
    std::map<std::string, uint64_t> rounds;
  };
  Averaging averaging;
  // Averages the borrowed replicas and copies them into the tables from which the model is saved.
  std::function<void()> prepare_saving_replicas;

  // The following are equal in all workers, which may therefore base collective work on them.
  bool was_concluded = false;         // the run's results were written in an earlier generation
  bool closed_last_pass = false;      // the previous pass was closed in this generation
  bool model_is_evaluated = false;    // the model has not changed since its last evaluation
  bool has_final_checkpoint = false;  // the last epoch's checkpoint has the current model

  // A copy of this node's tables or replicas at the start of pass `snapshot_pass`, for checkpoints
  // that are written during that pass. It is taken only in the bitwise reproducible mode
  // (run_files.h).
  std::optional<Checkpoints::Contents> snapshot;
  uint32_t snapshot_pass = 0;

 private:
  void reseed_samplers();
  // Throws Error unless all nodes resume from the same checkpoint.
  void require_same_start() const;
  // `incoming_bytes` is the size of the rows that this node has yet to receive.
  void stop_if_short_of_memory(uint64_t incoming_bytes = 0);
  // Checks that this node has the memory for its share of the rows under the new membership.
  void check_memory_for_new_share();

  const ProgramPosition& position_;
  Begin begin_;    // the call that fetches the progress log
  Reduce reduce_;  // the call that sums over all workers
  Instant began_;
  Instant next_memory_check_;
};

// Adds up the times and counters of all workers and nodes. Every worker must call it.
RunTotals totals_of_all_workers(WorkerGeneration& generation);

}  // namespace hemiola::runtime
