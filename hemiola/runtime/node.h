// One node of a job: the part that is the same on real sockets and in the simulator. What differs
// is the *driver*, which provides the node's event loop, threads and network.
//
// A Node owns the workers, the state that they train (node_state.h), and the files that the node
// writes. Each worker executes the *program*, which is the user's training code. The checkpoints,
// the model, the results (summary.json) and an HTML report go into the folder of the *run*, which
// is one execution of the job.
//
// The *membership* is the current set of nodes, and a *generation* is the time between two of its
// changes (generation.h). A driver (real_node.h, simulated_node.h) uses a Node in four steps:
//
//   1. It starts the program in each worker. Driver::ready tells it when all have declared
//      their parameters, such as tables, which are matrices (declarations.h).
//   2. It calls attach(), after which the node makes new state machines for each generation.
//      Each of them runs one of the protocols between the nodes.
//   3. In every generation it starts a thread for each worker, which runs serve().
//   4. When the job is over it calls conclude() and close().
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

// Converts the way in which the job has ended for a node into the exception that its program gets.
Error error_of_outcome(const JobOver& over);

class Node {
 public:
  struct Driver {
    bool simulated = false;
    // Called once: with null when the last worker has made its declarations, or with the first
    // failure before that.
    std::function<void(const std::exception* failure)> ready;
    std::function<void()> leave;             // asks that this node leave the job
    std::function<NodeCounters()> counters;  // returns totals such as the bytes that were sent
    // Set if the run is *recorded*, which means that measurements over time are collected for its
    // HTML report (record/record.h). Node adds its id and its number of workers to these options.
    std::optional<record::NodeRecorder::Options> recording = {};
    std::function<double()> unix_time = {};  // in seconds; not needed in a simulation
  };

  // How this node takes part in the run; the argument of attach().
  struct Attachment {
    // Says which run this is: its folder, its id, and the checkpoint to resume from. The node also
    // receives this information together with its first membership. If that names another run, it
    // takes precedence.
    Flags flags;
    bool joins_later = false;  // this node joins a job that has already begun
    // Sends the files of checkpoints and of the model to the machine of the leader (the
    // coordinating node). It is null if all nodes run on this machine.
    std::shared_ptr<SendingStore> sending_store = nullptr;
    bool sees_run_folder = true;  // this node can access the run's folder on node 0's machine
    // Called when the node has its first membership, and has begun to use the folder of that run.
    std::function<void()> after_joining_run = {};
    // Called before the run's results are written to summary.json.
    std::function<void()> before_summary = {};
    // Called on the leader, in any thread, with the folder of each checkpoint that is complete.
    std::function<void(const std::string&)> after_checkpoint = {};
    // After a change of the membership, workers wait until the rows of small tables have been
    // redistributed among the nodes; large tables are redistributed during training. A table is
    // large if its total size in bytes exceeds this number divided by the number of tables. Tests
    // lower it.
    size_t large_bytes = TableOptions{}.large_bytes;
    steps::Tuning steps = {};  // message sizes of synchronous training steps
    steps::Host host = {};
  };

  // `setup` holds the job's settings and the stream for the node's output. It must outlive the
  // Node.
  Node(const NodeSetup& setup, NodeId self, Driver driver);

  // Adds the state machine that records the run, if it is recorded. Call it before the event loop
  // handles its first event. With `sabotage`, tests switch on a deliberate defect in that state
  // machine.
  void record_with(NodeCore& core, record::RecordSabotage sabotage = {});
  record::NodeRecorder* recorder() { return recorder_ ? &*recorder_ : nullptr; }

  const std::vector<std::unique_ptr<Worker>>& workers() const { return workers_; }
  // declared() and attach() require that Driver::ready was called without a failure.
  const Declarations& declared() const { return workers_[0]->declared; }
  // `core` holds the node's state machines, and `cluster` is the one that manages the membership.
  // Throws Error, for example if the checkpoint does not fit the declarations.
  void attach(NodeCore& core, ClusterStateMachine& cluster, Attachment attachment);

  // Connects one worker's program to the current generation, and returns when the generation ends.
  // The program runs in another thread, which lasts for the whole job. worker_slot.h describes how
  // the two threads cooperate. `port` is the worker's interface to the node's event loop.
  void serve(WorkerPort& port);
  // Saves this node's part of the training state when the job cannot continue, for example because
  // some nodes are lost and the service that stores the membership, such as etcd, is unreachable
  // too. `blocked` holds the membership, and says which nodes are lost and which work was finished.
  // It does nothing if the job writes no checkpoints, if the program keeps parameters in its own
  // memory, or if a table's rows record which updates they contain, in order to skip repeated ones
  // (TableShape::exact).
  void write_emergency_checkpoint(BlockedJob blocked);

  // Returns how the job has ended. It combines `over`, which the ClusterStateMachine has reported,
  // with what this node knows of the run's results. Once the results are on disk, no later failure
  // makes the run fail.
  JobOver outcome(JobOver over) const;
  // Waits for the last checkpoint, and writes and announces the run's results if this node has
  // collected them and has not done so yet.
  void conclude(const JobOver& over);
  // Makes every further call from the programs into Hemiola throw, with ErrorCode::job_over if the
  // job has finished.
  void close(const JobOver& over);

 private:
  // Called when a worker has made its declarations (`failure` is null), or has failed.
  void worker_is_ready(const std::exception* failure);
  void require_equal_declarations() const;
  NodeLink link_for_cluster();
  void prepare_saving_alone(const JobOver& over, const ProgressLog& log);
  // Sets up memory_, and throws Error if the declared tables cannot fit in memory.
  void watch_memory();
  // Starts to use the run's folder on this machine, and sets folder_.
  void enter_folder();
  // Opens the checkpoint to resume from, if any, and prepares the writing of checkpoints.
  // `joins_later` says that the job has already begun.
  void open_run(bool joins_later);
  // Begins a generation with this membership.
  void renew(NodeCore& core, ClusterStateMachine& cluster, const Membership& membership);
  // Gives a new generation the node's settings, and its objects for checkpoints and results.
  void configure_generation(NodeGeneration& generation, const Membership& membership);
  // The object that collects the run's results and writes summary.json.
  RunReport& report();

  const NodeSetup& setup_;
  const EngineConfig& config_;  // the job's settings, from setup_
  const NodeId self_;
  const Driver driver_;
  std::optional<record::NodeRecorder> recorder_;
  std::vector<std::unique_ptr<Worker>> workers_;
  std::atomic<uint32_t> workers_ready_ = 0;       // how many have made their declarations
  std::atomic<bool> has_reported_ready_ = false;  // Driver::ready has been called

  Attachment attachment_;
  bool has_had_membership_ = false;  // renew() has been called
  bool joined_running_job_ = false;
  // The run's folder. It is unset in simulations, in runs without a folder, and until this node has
  // learned which folder the run uses.
  std::optional<RunFolder> folder_;
  // The checkpoint that the run is resumed from, if any.
  std::unique_ptr<const Resumed> resumed_;
  std::unique_ptr<Checkpoints> checkpoints_;
  // Writes the recorded measurements and the HTML report. It is set once this node has been the
  // leader.
  std::unique_ptr<RecordFiles> record_files_;
  std::atomic<RecordFiles*> leaders_record_files_ = nullptr;  // the same, while it is the leader
  std::unique_ptr<RunReport> report_;
  std::optional<NodeState> state_;     // this node's part of the model, kept across generations
  std::unique_ptr<ModelSaver> saver_;  // writes this node's part of the trained model
  RecordArchive archive_;  // times and metrics of complete epochs, for emergency checkpoints
  // Decides whether the node is short of memory. It is set if the job trains tables.
  std::optional<MemoryWatch> memory_;
  EmergencyCheckpoints emergency_checkpoints_;
};

}  // namespace hemiola::runtime
