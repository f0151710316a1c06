// Watches all processes of a swarm's job. There is one membership per number, no block is done
// again while a node that has done it is there, and each example of an epoch counts once.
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
  uint64_t instance = 0;
  Membership membership;     // latest membership that it knows
  bool started = false;      // its workers have run
  Generation started_under;  // latest membership under which they have
  bool over = false;
  bool fenced = false;
  std::optional<Instant> died{};  // when it was killed
  bool asked_to_leave = false;
  bool left = false;
};

class Watch {
 public:
  Watch(uint32_t epochs, uint64_t examples) : epochs_(epochs), examples_(examples) {}

  Life& born(NodeId node);
  // The node's latest process.
  Life& life(NodeId node) { return *now_.at(node.value); }
  const Life& life(NodeId node) const { return *now_.at(node.value); }
  const std::vector<std::unique_ptr<Life>>& lives() const { return lives_; }
  static bool present(const Life& who, const Membership& membership);
  // Hears what the cluster machine tells the other machines of the node.
  std::unique_ptr<StateMachine> ear(Life& life);
  // Runs the worker's code, and hears its calls to the cluster machine.
  void run(WorkerPort& port, Life& life, const std::function<void(WorkerPort&)>& main);

  // The first error; empty: none.
  const std::string& wrong() const { return wrong_; }
  bool finished() const { return finished_; }
  // It ended early but in order: only nodes remained that had been asked to leave.
  bool early() const { return early_; }
  // All nodes that had learnt something are gone, and the others said so.
  bool given_up() const { return given_up_; }
  void expect_throws_of(NodeId node) { throwing_ = node; }
  // For some node the job is over, and it does not come again: so no job begins anew either.
  bool anyone_stays_away() const;
  // Some process lives that has worked.
  bool anyone_knows() const;
  double first_loss() const { return first_loss_; }
  double loss() const { return loss_; }
  // Rows that nodes have reported as rolled back or reset, because all their copies were gone.
  uint64_t rows_lost() const { return rows_lost_; }
  uint64_t views() const { return views_.size(); }
  std::function<void(Life&)> on_over;
  std::function<void()> on_membership;  // called before a new membership is checked
  std::function<void()> on_motion;      // called at each event of a membership change

  // All processes that knew the job are gone.
  void begin_anew();

  void say_wrong(const std::string& text);
  void heard(Life& life, const Notice& notice);
  void block_told(const Life& life, uint32_t pass, const BlockDone& done);
  void block_given(const Life& life, uint32_t pass, uint32_t block);

  // At the copying level a block is never aborted, so it counts as done once a program begins it.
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
  std::map<uint32_t, Life*> now_;  // by node
  std::map<uint32_t, std::vector<std::byte>> views_;
  struct Done {
    const Life* by = nullptr;
    Generation under;  // the membership that it had then
  };
  std::map<std::pair<uint32_t, uint32_t>, Done> done_;  // by pass and block
  std::optional<NodeId> throwing_;
  bool finished_ = false;
  bool early_ = false;
  bool given_up_ = false;
  std::map<uint32_t, double> ended_;  // by epoch
  uint64_t rows_lost_ = 0;
  double first_loss_ = 0;
  double loss_ = 0;
  std::string wrong_;
};

}  // namespace hemiola::swarm
