// This process as a node of a job, on sockets and in real time.
//
// It finds out who has started the process, chooses or learns the run (its folder, and the
// checkpoint to resume from), and connects to the other nodes at once, so that they get its
// heartbeats while the *program* (the user's training code) still reads its data. The node's event
// loop runs in a thread of its own. A process that is alone starts that thread only when its
// program has declared its tables and model, and opens no socket.
//
// The part that it shares with simulated nodes is Node (node.h). The *driver*, net::Node, provides
// the event loop, the sockets and the workers' threads.
#pragma once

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
  // Throws Error for what is wrong before the node has connected.
  explicit RealNode(const Config& config);
  // Ends the node if it still runs.
  ~RealNode();

  // For hemiola::join(), which returns a worker's handle to the program. Throws Error if the node
  // has several workers.
  Worker& only_worker();
  // For hemiola::run().
  Result run(const Program& program);
  // Returns when the job is over for this node, and restores the program's own handling of signals.
  void wait_until_over();

 private:
  Node::Driver driver_for_node();
  // These two find this node's rank and settings: from the environment of an external launcher such
  // as Slurm, or from the instructions of Hemiola's own supervisor process.
  void find_place(const Config& config);
  void take_order(const Config& config);
  // Makes termination signals, and the supervisor's requests, ask this node to leave gracefully.
  void take_signals();
  void connect();
  // Called by the node's first worker when it first begins to train.
  void on_first_training(WorkerId first_worker);
  // Answers other nodes' requests to download or upload files.
  void serve_files();
  void start_loop();
  void run_loop();
  // Sets located_run_ to the run's folder and checkpoint, and asks node 0 for them if necessary.
  void locate_run();
  // Lets the program load its data. Returns false if that fails or the job ends meanwhile.
  bool prepare(const Program& program);
  // All workers have declared their tables and model, or one has failed to. Unless `failure` is
  // set, this attaches node_ to the event loop, so that it can take part in training.
  void on_ready(const std::exception* failure);
  // Fails the job with `error` before it has begun.
  void refuse(const std::exception& error);
  void end(const JobOver& over);
  bool is_alone() const { return place_.listen.empty(); }
  // Whether this node is known to have started the job together with other nodes. For a node that
  // comes later, or with an external service that stores the membership, node 0 may not be the
  // process that began the run.
  bool is_there_from_start() const;

  // The CPU seconds that the process had used before this object was created.
  const double cpu_before_;
  SupervisorLink* supervisor_ = nullptr;
  NodeSetup setup_;
  NodePlace place_;
  std::optional<RunFolder> chosen_folder_;  // in the process that has chosen it
  std::unique_ptr<net::LeaveRequests> leave_requests_;

  std::optional<Node> node_;
  std::unique_ptr<net::Node> driver_;
  NodeCore* core_ = nullptr;  // owned by the driver, as is the next
  // The state machine that tracks the job's members.
  WatchedCluster* cluster_ = nullptr;
  std::unique_ptr<net::MembershipStore> membership_store_;
  // Uploads this node's files of models and checkpoints to the node that coordinates the job.
  std::shared_ptr<SendingStore> sending_store_;
  // Shares data files with other nodes.
  std::shared_ptr<NodeFileExchange> exchange_;
  // On node 0: tells other nodes the run's folder, and offers its checkpoint.
  std::optional<RunOffer> offer_;
  std::optional<RemoteRun> located_run_;
  bool has_trained_ = false;             // used only by the node's first worker
  std::optional<KillTimer> kill_timer_;  // for Faults::kill_after

  std::mutex mutex_;  // keeps the node from being attached and ended at the same time
  std::optional<JobOver> over_;
  std::stop_source ended_;
  std::thread loop_;
};

}  // namespace hemiola::runtime
