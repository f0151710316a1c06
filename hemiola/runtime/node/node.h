// The part of a node that is the same on sockets and in the simulator. It owns the workers, their
// state and the node's files. A driver (real_node.h, simulated_node.h) uses it in four steps:
//
// 1. Start the program in each worker, and wait for Driver::ready.
// 2. Call attach(). From then on the node makes new state machines for each generation.
// 3. In every generation, run serve() in a thread for each worker.
// 4. When the job is over, call conclude() and close().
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
#include "hemiola/io/disk_calls.h"
#include "hemiola/record/state_machine.h"
#include "hemiola/runtime/files/emergency_checkpoint.h"
#include "hemiola/runtime/files/record_files.h"
#include "hemiola/runtime/files/run_report.h"
#include "hemiola/runtime/node/memory_limit.h"
#include "hemiola/runtime/node/node_state.h"
#include "hemiola/runtime/worker.h"
#include "hemiola/storage/model_saver.h"
#include "hemiola/transfer/state_machine.h"
#include "hemiola/unstable/storage/run_folder.h"

namespace hemiola::runtime {

Error error_of_outcome(const JobOver& over);

class Node {
 public:
  struct Driver {
    bool simulated = false;
    // Called once: with null when the last worker has made its declarations, or with the first
    // failure before that.
    std::function<void(const std::exception* failure)> ready;
    std::function<NodeCounters()> counters;
    // Set if the run is recorded. Node adds its id and its number of workers.
    std::optional<record::NodeRecorder::Options> recording = {};
    std::function<double()> unix_time = {};  // in seconds; not needed in a simulation
    std::function<void(const std::vector<standbys::Standing>&)> on_standings = {};
    std::function<void(std::vector<HoldUp>)> on_hold_ups = [](auto) {};
    // As the launcher last said. Any thread may call it.
    RecordFiles::Refusals refusals = [] { return std::vector<record::RefusedMachine>(); };
  };

  struct Attachment {
    // If the first membership names another run, that one takes precedence.
    Flags flags;
    bool joins_later = false;  // this node joins a job that has already begun
    bool spans_machines = false;
    const FileStore* disk = &hemiola::disk();  // for checkpoints and models
    const DiskCalls* disk_calls = &DiskCalls::of_this_process();
    std::function<void()> before_summary = {};
    // Tables above their share of this are redistributed during training instead of before it.
    size_t large_bytes = TableOptions{}.large_bytes;
    steps::Tuning steps = {};
    steps::Host host = {};
    // Of the first generation. If it is wrong, the event loop has to make the tables again.
    Roster expected_roster = {};
  };

  // `setup` must outlive this.
  Node(const NodeSetup& setup, NodeId self, Driver driver);

  // Call these two before the event loop handles its first event.
  transfer::StateMachine& transfer_with(NodeCore& core, uint64_t instance,
                                        transfer::Options options = {});
  void record_with(NodeCore& core, record::RecordSabotage sabotage = {});
  record::NodeRecorder* recorder() { return recorder_ ? &*recorder_ : nullptr; }

  const std::vector<std::unique_ptr<Worker>>& workers() const { return workers_; }
  // declared() and attach() require that Driver::ready was called without a failure.
  const Declarations& declared() const { return workers_[0]->declared; }
  // Throws Error, for example if the checkpoint does not fit the declarations.
  void attach(NodeCore& core, ClusterStateMachine& cluster, Attachment attachment);

  // Connects a worker's program to the current generation, and returns when that ends.
  void serve(WorkerPort& port);
  // Does nothing without checkpoints, with a model in the program's memory, or with exact tables.
  void write_emergency_checkpoint(BlockedJob blocked);

  // Amends the cluster's verdict: once the results are on disk, no later failure fails the run.
  JobOver outcome(JobOver over) const;
  // Publishes the results if this node has them.
  void conclude(const JobOver& over);
  // Makes every further call from the programs into Hemiola throw, with ErrorCode::job_over if the
  // job has finished.
  void close(const JobOver& over);

 private:
  void worker_is_ready(const std::exception* failure);
  void require_equal_declarations() const;
  NodeLink link_for_cluster();
  uint32_t nodes_for_tables();
  void publish(const std::vector<standbys::Standing>& standings);
  void prepare_saving_alone(const JobOver& over);
  void watch_memory();
  void enter_folder();
  void open_run(bool joins_later);
  void renew(NodeCore& core, ClusterStateMachine& cluster, const Membership& membership);
  void configure_generation(NodeGeneration& generation, const Membership& membership);
  uint64_t nodes_on_this_machine() const;
  void set_memory_of(steps::HeldRows& rows);
  bool has_room_for_copy(uint64_t bytes) const;
  uint32_t affordable_late_steps(const steps::NodeSteps& steps) const;
  RunReport& report();

  const NodeSetup& setup_;
  const EngineConfig& config_;
  const NodeId self_;
  const Driver driver_;
  std::optional<record::NodeRecorder> recorder_;
  transfer::StateMachine* transfer_ = nullptr;  // the NodeCore owns it
  std::vector<std::unique_ptr<Worker>> workers_;
  std::atomic<uint32_t> workers_ready_ = 0;  // how many have made their declarations
  std::atomic<bool> has_reported_ready_ = false;

  Attachment attachment_;
  std::vector<Member> members_;  // of the latest generation
  bool joined_running_job_ = false;
  // Unset in simulations, in runs without files, and until this node knows its run.
  std::optional<RunFolder> folder_;
  std::unique_ptr<const Resumed> resumed_;
  std::unique_ptr<Checkpoints> checkpoints_;
  // Set once this node has been the leader.
  std::unique_ptr<RecordFiles> record_files_;
  std::atomic<RecordFiles*> leaders_record_files_ = nullptr;  // the same, while it is the leader
  std::unique_ptr<RunReport> report_;
  std::optional<NodeState> state_;
  std::unique_ptr<ModelSaver> saver_;
  // Set if the job trains tables.
  std::optional<MemoryWatch> memory_;
  EmergencyCheckpoints emergency_checkpoints_;
};

}  // namespace hemiola::runtime
