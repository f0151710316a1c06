// Checks three invariants of a trial (swarm.h): there is one membership per generation; no block is
// processed twice in a pass while the process that first processed it is still a member; and each
// epoch reports as many examples as the training data have.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "hemiola/cluster/calls.h"
#include "hemiola/core/membership.h"
#include "hemiola/core/state_machine.h"
#include "hemiola/core/worker_port.h"
#include "hemiola/events.h"

namespace hemiola::swarm {

// What is known about one process. A node that is restarted has several, one after the other.
struct WatchedProcess {
  NodeId node;
  uint64_t instance = 0;     // numbers all processes of the job, from 1
  Membership membership;     // latest membership that it knows
  bool started = false;      // its workers have run (it "has trained")
  Generation started_under;  // the latest generation in which its workers have run
  // The process has joined a running job and has not received the model yet. If the program keeps
  // the model in its own memory, this can be true although `started` is.
  bool awaits_model = false;
  bool over = false;                   // its part in the job has ended, with or without an error
  bool fenced = false;                 // the others have removed it while it was alive
  std::optional<Instant> killed_at{};  // empty unless the test has killed it
  bool asked_to_leave = false;         // the test has asked it to leave the job gracefully
  bool left = false;                   // it has done so
};

class Watch {
 public:
  Watch(uint32_t epochs, uint64_t examples) : epochs_(epochs), examples_(examples) {}

  WatchedProcess& add_process(NodeId node);
  WatchedProcess& latest_process(NodeId node) { return *latest_.at(node.value); }
  const WatchedProcess& latest_process(NodeId node) const { return *latest_.at(node.value); }
  const std::vector<std::unique_ptr<WatchedProcess>>& processes() const { return processes_; }
  // Whether this very process, and not another one of its node, is in the membership.
  static bool is_member(const WatchedProcess& process, const Membership& membership);
  // Returns a state machine that passes the node's notices to handle_notice().
  std::unique_ptr<StateMachine> make_listener(WatchedProcess& process);
  // Runs `main`, and records the blocks that it is assigned and reports as done through `port`.
  void run(WorkerPort& port, WatchedProcess& process, const std::function<void(WorkerPort&)>& main);

  // Describes the first check that has failed. It is empty if none has.
  const std::string& error() const { return error_; }
  bool finished() const { return finished_; }  // the job has reported its final results
  // The job shut down gracefully before its end, because only nodes remained that had been asked to
  // leave.
  bool ended_early() const { return ended_early_; }
  // The job ended with an error that is justified, because no node that had trained remained.
  bool given_up() const { return given_up_; }
  // Declares that the test makes this node's workers throw an exception.
  void expect_throws_of(NodeId node) { throwing_node_ = node; }
  // Whether the job has ended for some node that was not removed and did not leave. The test does
  // not restart such a node, and the job needs all nodes in order to start again from scratch.
  bool any_node_exited_for_good() const;
  bool any_trained_process_runs() const;
  double loss() const { return loss_; }  // of the last epoch
  // The rows that were reset to a checkpoint or to their initial values.
  uint64_t rows_lost() const { return rows_lost_; }
  uint64_t membership_count() const { return memberships_.size(); }
  std::function<void(WatchedProcess&)> on_over;  // called when the job ends for a process
  std::function<void()> on_membership;           // called before a new membership is checked
  // Called for each notice other than JobOver from a process that knows a membership.
  std::function<void()> on_change_stage;

  // Forgets the history, because all processes have failed and the job starts from scratch.
  void reset_history();

  void report_error(const std::string& text);  // records an error, if it is the first
  void handle_notice(WatchedProcess& process, const Notice& notice);
  void block_reported(const WatchedProcess& process, uint32_t pass, const BlockDone& done);
  void block_assigned(const WatchedProcess& process, uint32_t pass, uint32_t block);

  // For the copying level, where a membership change never aborts a block, so that it counts as
  // done once it begins. `epoch` serves as the number of the pass.
  void block_begun(const WatchedProcess& process, uint32_t epoch, uint32_t block);
  // Receives the events of all processes, and checks those that end an epoch or the job.
  void on_event(const RunEvent& event);

 private:
  void check_epoch(const EpochRecord& record);
  void check_result(const RunFinished& result);
  bool any_member_has_model(const Membership& membership) const;
  // Whether a member other than the node `throwing_node_` has trained and is still running.
  bool any_other_member_runs() const;
  const uint32_t epochs_;
  const uint64_t examples_;
  std::vector<std::unique_ptr<WatchedProcess>> processes_;
  std::map<uint32_t, WatchedProcess*> latest_;
  std::map<uint32_t, std::vector<std::byte>> memberships_;  // encoded memberships, by generation
  struct Completion {
    const WatchedProcess* by = nullptr;
    Generation generation;  // the membership that it had then
  };
  std::map<std::pair<uint32_t, uint32_t>, Completion> done_;  // by pass and block
  std::optional<NodeId> throwing_node_;
  bool finished_ = false;
  bool ended_early_ = false;
  bool given_up_ = false;
  std::map<uint32_t, double> epoch_end_times_;  // by epoch: when it ended, in seconds
  uint64_t rows_lost_ = 0;
  double loss_ = 0;
  std::string error_;
};

}  // namespace hemiola::swarm
