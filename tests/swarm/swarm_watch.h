// Watches all processes of a simulated job with random faults (swarm.h), and checks three
// invariants. First, all nodes see the same membership (list of nodes) under each version number,
// which is called its generation. Second, no block (part of the data) is processed twice in a pass
// over the data while the process that first did it is still a member. Third, each example of an
// epoch is counted once.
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

// One process: a node may have several, one after the other.
struct Life {
  NodeId node;
  uint64_t instance = 0;     // numbers all processes of the job, from 1
  Membership membership;     // latest membership that it knows
  bool started = false;      // its workers have run
  Generation started_under;  // latest membership under which they have
  // The process has joined a running job and has not received the model yet. If the replica is in
  // the program's memory, the workers run before that, so `started` does not imply having a model.
  bool awaits_model = false;
  bool over = false;              // the job has ended for it
  bool fenced = false;            // the others have removed it while it was alive
  std::optional<Instant> died{};  // when it was killed
  bool asked_to_leave = false;
  bool left = false;
};

class Watch {
 public:
  Watch(uint32_t epochs, uint64_t examples) : epochs_(epochs), examples_(examples) {}

  Life& born(NodeId node);  // registers a new process of the node
  // The node's latest process.
  Life& life(NodeId node) { return *now_.at(node.value); }
  const Life& life(NodeId node) const { return *now_.at(node.value); }
  const std::vector<std::unique_ptr<Life>>& lives() const { return lives_; }
  static bool present(const Life& who, const Membership& membership);
  // Returns a state machine to add to the node, which passes the node's internal notices, such as
  // membership changes, to heard().
  std::unique_ptr<StateMachine> ear(Life& life);
  // Runs the worker's code, and records the blocks that it is assigned and reports as done.
  void run(WorkerPort& port, Life& life, const std::function<void(WorkerPort&)>& main);

  // The first error; empty: none.
  const std::string& wrong() const { return wrong_; }
  bool finished() const { return finished_; }
  // The job shut down gracefully before its end, because only nodes remained that had been asked to
  // leave.
  bool early() const { return early_; }
  // The job ended with an error that is justified, because no node that had trained was left.
  bool given_up() const { return given_up_; }
  // Declares that the test makes this node's workers throw an exception.
  void expect_throws_of(NodeId node) { throwing_ = node; }
  // Whether the job is over for some node that will not be restarted. The job then cannot start
  // again from scratch either.
  bool anyone_stays_away() const;
  // Whether any process that has trained is still running.
  bool anyone_knows() const;
  double first_loss() const { return first_loss_; }
  double loss() const { return loss_; }
  // Rows that nodes have reported as rolled back or reset, because all their copies were gone.
  uint64_t rows_lost() const { return rows_lost_; }
  uint64_t views() const { return views_.size(); }  // the number of distinct memberships
  std::function<void(Life&)> on_over;
  std::function<void()> on_membership;  // called before a new membership is checked
  std::function<void()> on_motion;      // called at each event of a membership change

  // Forgets the history, because all processes have failed and the job starts from scratch.
  void begin_anew();

  void say_wrong(const std::string& text);  // records an error, if it is the first
  void heard(Life& life, const Notice& notice);
  // The process has reported a block as done (block_told), or was assigned one (block_given).
  void block_told(const Life& life, uint32_t pass, const BlockDone& done);
  void block_given(const Life& life, uint32_t pass, uint32_t block);

  // For training code that works on copies of rows (Run::blocks()). Its blocks are never aborted,
  // so they count as done once they begin.
  void block_begun(const Life& life, uint32_t epoch, uint32_t block);
  // The listener of all processes.
  void on_event(const RunEvent& event);

 private:
  void epoch(const EpochRecord& record);
  void finished(const RunFinished& result);
  bool anyone_has_worked(const Membership& membership) const;
  bool anyone_works() const;
  const uint32_t epochs_;
  const uint64_t examples_;
  std::vector<std::unique_ptr<Life>> lives_;
  std::map<uint32_t, Life*> now_;                     // by node
  std::map<uint32_t, std::vector<std::byte>> views_;  // encoded memberships, by generation
  struct Done {
    const Life* by = nullptr;
    Generation under;  // the membership that it had then
  };
  std::map<std::pair<uint32_t, uint32_t>, Done> done_;  // by pass and block
  std::optional<NodeId> throwing_;
  bool finished_ = false;
  bool early_ = false;
  bool given_up_ = false;
  std::map<uint32_t, double> ended_;  // by epoch: when it ended, in seconds
  uint64_t rows_lost_ = 0;
  double first_loss_ = 0;
  double loss_ = 0;
  std::string wrong_;
};

}  // namespace hemiola::swarm
