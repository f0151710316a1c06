// Makes this process a node on real sockets: drives a Node in the job of its agent, or in one
// of its own.
//
// It connects at once, so that the others get its heartbeats while the program reads its data. A
// process without an agent is *alone*: it opens no socket, and starts its event loop only after
// the program's declarations.
#pragma once

#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <thread>

#include "hemiola/control/node_place.h"
#include "hemiola/control/this_process.h"
#include "hemiola/run.h"
#include "hemiola/runtime/node/node.h"
#include "hemiola/runtime/node/progress_reporter.h"
#include "hemiola/runtime/node/remote_resume.h"

namespace hemiola {
class MembershipStore;
class NodeFileExchange;
namespace net {
class LeaveRequests;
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

  // For hemiola::join(). Throws Error if the node has several workers.
  Worker& only_worker();
  // For hemiola::run(). Returns when the job is over.
  Result run(const Program& program);
  // Returns when the job is over for this node, and restores the program's own handling of signals.
  void wait_until_over();

 private:
  Node::Driver driver_for_node();
  void begin_alone(const Config& config);
  void read_startup_message(const Config& config);
  void install_signal_handlers();
  void connect();
  void on_first_training();
  void start_loop();
  void run_loop();
  // Ends the process if its program does not notice in time that the job is over for this node.
  void exit_if_program_hangs();
  bool has_job_begun();
  Roster expected_roster();
  Duration least_wait_for_others() const;
  void locate_run();
  // Returns false if Program::prepare fails or the job ends meanwhile.
  bool prepare(const Program& program);
  void on_ready(const std::exception* failure);
  void refuse(const std::exception& error);
  void end(const JobOver& over);
  bool is_alone() const { return !supervisor_; }
  bool spans_machines() const { return !is_alone() && !place_.on_one_machine; }

  // In seconds.
  const double cpu_before_;
  SupervisorLink* supervisor_ = nullptr;  // null unless the supervisor has started this process
  ProgressReporter progress_;
  NodeSetup setup_;
  NodePlace place_;
  std::optional<ResumeFlags> fetched_ = ResumeFlags{};  // see fetch_checkpoint()
  std::optional<RunFolder> chosen_folder_;  // the run's folder, if this process has chosen it
  std::unique_ptr<net::LeaveRequests> leave_requests_;

  std::optional<Node> node_;
  std::unique_ptr<net::Node> driver_;
  // The driver owns these two.
  NodeCore* core_ = nullptr;
  WatchedCluster* cluster_ = nullptr;
  // Null unless the job survives failures.
  std::unique_ptr<MembershipStore> membership_store_;
  std::shared_ptr<NodeFileExchange> exchange_;
  std::optional<RemoteRun> located_run_;
  bool has_trained_ = false;  // on_first_training() was called; used only by the first worker
  std::optional<KillTimer> kill_timer_;

  std::mutex mutex_;
  std::optional<JobOver> over_;  // how the job has ended, once it has
  std::stop_source ended_;       // triggered by end(), so that prepare() stops waiting
  std::promise<void> awaited_;   // fulfilled by wait_until_over()
  std::thread loop_;
};

}  // namespace hemiola::runtime
