// Makes this process a node of a training job, with real sockets and in real time, as opposed to a
// node in the simulator.
//
// A RealNode finds out which launcher, if any, has started the process. It also needs the folder
// for the results of the *run* (this execution of the job), and the checkpoint to resume from. The
// folder and the checkpoint are chosen by node 0 or by the process that starts the nodes, and are
// passed on to the other nodes.
//
// The node connects to the other nodes at once, so that they get its heartbeats while the *program*
// (the user's training code) still reads its data. The node's event loop runs in a thread of its
// own. A process is *alone* if no launcher has started it, so that it is the job's only node. It
// then opens no socket, and starts that thread only when its program has declared its model, which
// consists of *tables* (matrices of parameters) or of tensors that the program keeps itself.
//
// The code that real and simulated nodes have in common is in Node (runtime/node.h). The *driver*,
// net::Node, provides the event loop, the sockets and the threads of the *workers*, each of which
// runs the program.
#pragma once

#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <thread>

#include "hemiola/launch/node_place.h"
#include "hemiola/launch/this_process.h"
#include "hemiola/run.h"
#include "hemiola/runtime/node.h"
#include "hemiola/runtime/run_offer.h"

namespace hemiola {
class NodeFileExchange;
class SupervisorLink;
namespace net {
class LeaveRequests;
class MembershipStore;
class Node;
}  // namespace net
}  // namespace hemiola

namespace hemiola::runtime {

class WatchedCluster;

class RealNode {
 public:
  // Throws Error for problems that show before the node has connected, such as invalid settings.
  explicit RealNode(const Config& config);
  // If the node still runs, ends the job on this node as failed.
  ~RealNode();

  // Implements hemiola::join(), with which the program's own thread becomes the node's one worker.
  // Throws Error if the node has several workers.
  Worker& only_worker();
  // Implements hemiola::run(): runs `program` in each of the node's workers until the job is over.
  Result run(const Program& program);
  // Returns when the job is over for this node, and restores the program's own handling of signals.
  void wait_until_over();

 private:
  // The callbacks through which node_ uses the driver and this object.
  Node::Driver driver_for_node();
  // These two find this node's rank, addresses and settings. find_place() reads them from the
  // environment of an external launcher such as Slurm. read_startup_message() gets them
  // from the *supervisor*, Hemiola's own process for starting nodes.
  void find_place(const Config& config);
  void read_startup_message(const Config& config);
  // Makes termination signals, and the supervisor's requests, ask this node to leave gracefully.
  void install_signal_handlers();
  void connect();
  // Called by the node's first worker when it first begins to train.
  void on_first_training(WorkerId first_worker);
  // Answers other nodes' requests to download or upload files.
  void serve_files();
  void start_loop();
  void run_loop();
  // Ends the process if its program does not notice in time that the job is over for this node.
  void exit_if_program_hangs();
  // Sets located_run_ to the run's folder and checkpoint, by asking the leader if this node may
  // be on a different machine and the job may not have begun.
  void locate_run();
  // Lets the program load its data. Returns false if that fails or the job ends meanwhile.
  bool prepare(const Program& program);
  // Called when all workers have declared their model, or one has failed to. Unless
  // `failure` is set, it calls Node::attach(), after which the node can take part in training.
  void on_ready(const std::exception* failure);
  // Tells a supervisor on another machine, which may not see the folder, of a new checkpoint.
  void report_checkpoint(const std::string& folder);
  // Ends this node with `error` before it has begun to train, and tells the other nodes why.
  void refuse(const std::exception& error);
  // Records how the job has ended, and reports it to node_ and the supervisor.
  void end(const JobOver& over);
  bool is_alone() const { return place_.listen.empty(); }

  // The CPU seconds that the process had used before this object was created.
  const double cpu_before_;
  SupervisorLink* supervisor_ = nullptr;    // null unless the supervisor has started this process
  NodeSetup setup_;                         // the settings
  NodePlace place_;                         // this node's rank and addresses
  std::optional<RunFolder> chosen_folder_;  // the run's folder, if this process has chosen it
  // The folder of the run that this process would resume, if a service such as etcd stores the
  // *membership* (the list of the job's nodes). The job may then be running already, and the node
  // learns its run only when it joins. Until then the folder stays locked, so that no other job
  // resumes that run.
  std::optional<RunFolder> reserved_folder_;
  // Receives the signals and requests of install_signal_handlers().
  std::unique_ptr<net::LeaveRequests> leave_requests_;

  ParallelFor parallel_for_;  // shared by the links and the all-reduce
  std::optional<Node> node_;
  std::unique_ptr<net::Node> driver_;
  // The state machines that implement the node's protocols. The driver owns them.
  NodeCore* core_ = nullptr;
  // The state machine in core_ that tracks which nodes are in the job.
  WatchedCluster* cluster_ = nullptr;
  // The connection to the service that stores the membership; null if the nodes store it.
  std::unique_ptr<net::MembershipStore> membership_store_;
  // Uploads this node's files of models and checkpoints to the leader, the node that currently
  // coordinates the job.
  std::shared_ptr<SendingStore> sending_store_;
  // Shares data files with other nodes.
  std::shared_ptr<NodeFileExchange> exchange_;
  // On node 0: offers other nodes the path of the run's folder and the checkpoint to resume from.
  std::optional<RunOffer> offer_;
  std::optional<RemoteRun> located_run_;
  bool has_trained_ = false;  // on_first_training() was called; used only by the first worker
  // For fault injection: kills this process after the time Faults::kill_after, if that is set.
  std::optional<KillTimer> kill_timer_;

  // Keeps Node::attach() and end() from running at the same time.
  std::mutex mutex_;
  std::optional<JobOver> over_;  // how the job has ended, once it has
  std::stop_source ended_;       // triggered by end(), so that prepare() stops waiting
  std::promise<void> awaited_;   // fulfilled by wait_until_over()
  std::thread loop_;
};

}  // namespace hemiola::runtime
