// One node of a job: the part that is the same on real sockets and in the simulator. What differs
// is the *driver*, which provides the node's event loop, threads and network.
//
// A Node owns the workers, the state that they train (node_state.h), and the files that the node
// writes. The *program* is the user's training code, and the *membership* is the current set of
// nodes. A driver (real_node.h, simulated_node.h) uses it in four steps:
//
//   1. It starts the program in each worker. Driver::ready tells it when all have made their
//      declarations of tables and model (declarations.h).
//   2. It calls attach(), after which the node makes its state machines for every membership.
//   3. It runs serve() in each of its own workers, in every generation.
//   4. When the job is over it calls conclude() and close().
//
// A *generation* is the time between two changes of the membership (generation.h).
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "hemiola/cluster/state_machine.h"
#include "hemiola/record/state_machine.h"
#include "hemiola/runtime/emergency_checkpoint.h"
#include "hemiola/runtime/memory_limit.h"
#include "hemiola/runtime/node_state.h"
#include "hemiola/runtime/record_files.h"
#include "hemiola/runtime/run_report.h"
#include "hemiola/runtime/worker.h"
#include "hemiola/storage/model_saver.h"
#include "hemiola/storage/run_folder.h"
#include "hemiola/transfer/sending_store.h"

namespace hemiola::runtime {

// How the job has ended for a node, as the exception that its program gets.
Error error_of_outcome(const JobOver& over);

class Node {
 public:
  struct Driver {
    bool simulated = false;
    // Called once, by the last worker to declare, or with the first failure before that.
    std::function<void(const std::exception* failure)> ready;
    std::function<void()> leave;  // asks that this node leave the job
    std::function<NodeCounters()> counters;
    // Set if the run is recorded (record/record.h). Node fills in its number and its workers.
    std::optional<record::NodeRecorder::Options> recording = {};
    std::function<double()> unix_time = {};  // in seconds; not needed in a simulation
  };

  // How this node takes part in the run; the argument of attach().
  struct Attachment {
    Flags flags;               // which run this is; the first membership may override it
    bool comes_later = false;  // this node joins a job that has already begun
    // Sends files to the machine of the leader (the coordinating node). nullptr: all run here.
    std::shared_ptr<SendingStore> sending_store = nullptr;
    bool sees_run_folder = true;                // the run's folder is the same as on node 0
    std::function<void()> before_summary = {};  // called before the run's summary is written
    // Tables above this size are rebalanced while workers train. Tests lower it.
    size_t large_bytes = TableOptions{}.large_bytes;
    steps::Tuning steps = {};  // message sizes of synchronous training steps
  };

  // `setup` must outlive it.
  Node(const NodeSetup& setup, NodeId self, Driver driver);

  // Adds the state machine that records the run, if it is recorded. Call it before the first event.
  void record_with(NodeCore& core, record::RecordSabotage sabotage = {});
  record::NodeRecorder* recorder() { return recorder_ ? &*recorder_ : nullptr; }

  const std::vector<std::unique_ptr<Worker>>& workers() const { return workers_; }
  // REQUIRES for these two: Driver::ready was called without a failure.
  const Declarations& declared() const { return workers_[0]->declared; }
  // `core` holds the node's state machines, and `cluster` is the one that manages the membership.
  // Throws Error, for example if the checkpoint does not fit the declarations.
  void attach(NodeCore& core, ClusterStateMachine& cluster, Attachment attachment);

  // Runs the engine's side of one worker (worker_slot.h) until the generation ends.
  void serve(WorkerPort& port);
  // The node is cut off from the others and from the service that stores the membership, so it
  // saves what it has.
  void write_emergency_checkpoint(BlockedJob blocked);

  // Combines the end that the cluster has reported with what this node knows of the run's results.
  // Once these are on disk, no later failure makes the run fail.
  JobOver outcome(JobOver over) const;
  // Waits for the last checkpoint, and reports the run's result unless the job has done so.
  void conclude(const JobOver& over);
  // Makes every call of the programs throw, with ErrorCode::job_over if the job has finished.
  void close(const JobOver& over);

 private:
  void worker_is_ready(const std::exception* failure);
  void require_equal_declarations() const;
  // Sets up memory_, and refuses tables that cannot fit.
  void watch_memory();
  // Joins the run's folder, which sets folder_.
  void enter_folder();
  // Opens the checkpoint to resume from, if any, and prepares the writing of checkpoints.
  void open_run(bool joins_later);
  // Begins a generation with this membership.
  void renew(NodeCore& core, ClusterStateMachine& cluster, const Membership& membership);
  // Gives a new generation the node's settings, and its objects for checkpoints and results.
  void equip(NodeGeneration& generation, const Membership& membership);
  RunReport& report();

  const NodeSetup& setup_;
  const EngineConfig& config_;
  const NodeId self_;
  const Driver driver_;
  std::optional<record::NodeRecorder> recorder_;
  std::vector<std::unique_ptr<Worker>> workers_;
  std::atomic<uint32_t> workers_ready_ = 0;
  std::atomic<bool> told_ready_ = false;

  Attachment attachment_;
  bool has_had_membership_ = false;
  std::optional<RunFolder> folder_;  // nothing: no other process knows it, or it is not known yet
  std::unique_ptr<const Resumed> resumed_;
  std::unique_ptr<Checkpoints> checkpoints_;
  std::unique_ptr<RecordFiles> record_files_;                 // once this node has been the leader
  std::atomic<RecordFiles*> leaders_record_files_ = nullptr;  // the same, while it is the leader
  std::unique_ptr<RunReport> report_;
  std::optional<NodeState> state_;
  std::unique_ptr<ModelSaver> saver_;
  RecordArchive archive_;  // times and metrics of complete epochs, for emergency checkpoints
  std::optional<MemoryWatch> memory_;  // set if the job trains tables
  EmergencyCheckpoints emergency_checkpoints_;
};

}  // namespace hemiola::runtime
