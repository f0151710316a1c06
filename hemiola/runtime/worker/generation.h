// What a node and its workers have during one generation. A membership change aborts every call
// with JobEnded and replaces the state machines, so everything that points into them is collected
// here.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "hemiola/cluster/calls.h"
#include "hemiola/events/summary.h"
#include "hemiola/runtime/loops/block_client.h"
#include "hemiola/runtime/position/position_tracker.h"
#include "hemiola/runtime/rows/shared_state.h"
#include "hemiola/runtime/worker/metered_worker.h"
#include "hemiola/storage/checkpoint.h"
#include "hemiola/storage/shard.h"

namespace hemiola {
class ModelSaver;
namespace steps {
class HeldRows;
struct NodeSteps;
}  // namespace steps
}  // namespace hemiola

namespace hemiola::runtime {

class MemoryWatch;
class RunReport;
struct Resumed;

// A node's measurements outside of its workers, since it started.
struct NodeCounters {
  uint64_t bytes_sent = 0;
  uint64_t messages = 0;
  double cpu_seconds = 0;
};

// What the workers of a node share.
struct NodeGeneration {
  TableSet& tables;
  // If set, these are trained, and the model is copied into the tables only to be saved.
  ReplicaSet* replicas = nullptr;
  ReplicaSet* borrowed_replicas = nullptr;
  steps::NodeSteps* steps = nullptr;
  steps::HeldRows* exact_rows = nullptr;  // those of `steps`, if it has any
  Generation number = {};
  std::vector<Member> members = {};
  bool has_writer = false;  // see Run::is_writer()
  std::string folder = {};
  uint32_t planned_workers = 1;
  StepCost cost = {};
  std::function<NodeCounters()> counters = {};
  const std::atomic<bool>* cluster_wants_pause = nullptr;  // for a stop or an admission
  const std::atomic<bool>* is_cut_off = nullptr;           // from the launcher
  const std::atomic<bool>* has_hung_disk = nullptr;
  record::NodeRecorder* recorder = nullptr;  // set on all nodes or on none
  RunReport* report = nullptr;               // only on the leader
  ModelSaver* saver = nullptr;               // set on all nodes or on none
  Checkpoints* checkpoints = nullptr;        // likewise
  MemoryWatch* memory = nullptr;             // set if the job trains tables, in whichever way
  std::function<bool(uint64_t bytes)> has_room_for = {};  // the copy of a snapshot
  Checkpoints::Log log = {};                              // on any node
  const Resumed* resumed = nullptr;  // null if this process has joined the running job

  // The pass at which the job starts or resumes, unless work had begun before this generation.
  std::optional<uint32_t> first_pass = {};
  // The job begins in this generation, and not from a checkpoint or a saved model.
  bool has_initial_values = false;
  bool joined_running_job = false;                // this process, in this or an earlier generation
  Concluded concluded = Concluded::not_yet;       // written by the node's first worker
  std::vector<WorkerTotals> earlier_totals = {};  // by local worker, of earlier generations
  std::atomic<uint64_t> examples_done{0};

  // Local steps have no results to replay, and a late program could read the rows of later steps.
  bool allows_late_members() const { return steps && !borrowed_replicas && !exact_rows; }
  const Member& self() const { return members[tables.place().self.value]; }
};

// One worker's connection to the job. Its WorkerSlot gives it to one thread at a time.
class WorkerGeneration {
 public:
  WorkerGeneration(WorkerPort& worker_port, NodeGeneration& node_generation,
                   const Declarations& declared, const PositionTracker& position,
                   MeteredWorker& worker_meter);

  // Fetches the progress log, checks the memory, waits for all workers and runs the start hooks.
  void begin();
  // Waits for the end of the job, and throws JobEnded.
  [[noreturn]] void finish();
  // The results may be on disk from an earlier generation. No other worker would then answer.
  void finish_if_concluded() {
    if (was_concluded) finish();
  }
  // Reports a failure and throws JobEnded, so the program cannot catch it and go on. An Error ends
  // the job, because every worker would throw it, unless it is an exclusion or about a newcomer's
  // input. Otherwise only this node leaves, if the others can continue.
  [[noreturn]] void fail(const std::exception& error);

  const Place& place() const { return node.tables.place(); }
  bool is_leader() const { return port.worker().value == 0; }
  bool is_first_of_node() const { return port.worker() == place().first_worker(); }
  bool is_writer() const { return node.has_writer && is_first_of_node(); }
  RunReport* report() const { return is_leader() ? node.report : nullptr; }
  // These two act only on the leader.
  void warn(std::string_view line) const;
  void begin_new_work() const;

  const ProgressLog& log() const { return begin_.log; }  // as it was when the generation began
  // The pass that this worker was closing when the last generation ended has been closed.
  bool has_missed_result() const { return position_.pass() < log().pass(); }
  // On the leader: the log as it is now, and for how long the job has run.
  std::pair<ProgressLog, Duration> current_log();
  // These take no virtual time, so reporting progress does not change a simulation.
  double seconds_since_begin() { return (port.peek_time() - began_).seconds(); }
  double job_seconds() { return begin_.elapsed.seconds() + seconds_since_begin(); }

  // Collectives of which the next generation knows nothing.
  std::vector<double> sum(std::vector<double> values);
  bool any(bool own) { return sum({own ? 1.0 : 0.0})[0] > 0; }
  std::vector<uint32_t> all_gather(const std::vector<uint32_t>& own);
  // A sum that closes the current pass, unless the scheduler has withheld blocks.
  std::optional<PassTotals> close_pass(std::vector<double> values, std::vector<BlockDone> done);
  // Whether the job was asked to stop. Every sum updates this, so all workers learn it together.
  bool stopping() const { return reduce_.shutting_down; }
  // On the leader: whether a stop, an admission or a periodic checkpoint waits for a boundary.
  bool wants_pause(double seconds_without_pause);

  // Rebalancing would interrupt a save. Calls may be nested.
  void defer_rebalancing();
  void allow_rebalancing();
  // Stops the job before the tables exhaust this node's memory. Cheap enough for every block.
  void watch_memory();
  void stop_if_short_of_memory(uint64_t incoming_bytes = 0);
  TableSet::Memory table_memory() const;

  WorkerTotals totals();  // of this generation
  WorkerTotals& earlier_totals() {
    return node.earlier_totals[port.worker().value - place().first_worker().value];
  }
  record::ProcessUsage row_reads() const;
  Duration blocked() const { return state->stalled() + state->waited() + averaging.waited; }

  WorkerPort& port;
  NodeGeneration& node;
  MeteredWorker& meter;
  std::function<void(size_t examples)> after_step = [](size_t) {};  // `state` calls it
  const std::unique_ptr<SharedState> state;
  StepCostInjector cost_injector;  // for micro-batches; `state` has its own
  Duration idle, evaluating;
  BlockClient blocks;

  // Of the borrowed replicas.
  struct Averaging {
    bool is_running = false;  // the first mean of this generation is complete
    Duration waited;
    DelayHistogram delays;
    std::map<std::string, uint64_t> rounds;  // by the reason for which they ended
  } averaging;

  // These are equal in all workers, which may therefore base collective work on them.
  bool was_concluded = false;
  bool closed_last_pass = false;  // in this generation
  bool model_is_evaluated = false;

  // See CheckpointWriter::keep_start_of_pass().
  std::optional<Snapshot> start_of_pass;

 private:
  void reseed_samplers();
  void require_same_start() const;
  void check_memory_for_new_share();

  const PositionTracker& position_;
  Begin begin_;
  Reduce reduce_;
  Instant began_;
  Instant next_memory_check_;
};

// For the state machine of steps. An error in the call fails the worker.
void call_steps(WorkerGeneration& generation, Call& call);
// Collective.
RunTotals totals_of_all_workers(WorkerGeneration& generation);

}  // namespace hemiola::runtime
