// The machines of one node. NodeCore brings each event to the right machine; both drivers use it.
//
// The machines of shared state (table, average) number the nodes by seat in the view: members are 0
// to n - 1, nodes that leave follow. Links and the cluster machine use NodeIds, which a node keeps
// while others come and go. NodeCore translates between the two.
//
// Each change of the membership starts a new generation of the machines of shared state: from
// Parting on the old ones get no events, then `renew` replaces them.
//
// A node may join while it still reads its data. The first machines of shared state are then made
// when Prepared comes, and hear what has happened under the membership of that moment.
#pragma once

#include <array>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "hemiola/core/state_machine.h"

namespace hemiola {

// Thread safety: one thread. Owns the machines.
class NodeCore {
 public:
  explicit NodeCore(NodeId self) : self_(self) {}

  NodeId self() const { return self_; }
  void add(StateMachineId id, std::unique_ptr<StateMachine> machine);
  StateMachine* machine(StateMachineId id) { return machines_[static_cast<size_t>(id)].get(); }
  // Destroys the old machine; nullptr: no machine takes its place.
  void replace(StateMachineId id, std::unique_ptr<StateMachine> machine);

  // Called at each MembershipChanged that includes this node, before any machine hears of it.
  void on_renew(std::function<void(const Membership&)> renew) { renew_ = std::move(renew); }

  // Prepared will come. Until the thread that prepares this node has sent it, only that thread may
  // call on_renew(). Call this before any event.
  void await_prepared() { prepared_ = false; }

  // Handles the event and all that follows from it within the node: messages to itself, and
  // notices. `out` then holds only what concerns the outside, and the notices, because a driver
  // acts on JobStarted and JobOver. A message of an old epoch is dropped, with a line in the log; a
  // message of a later epoch waits for that epoch.
  void on(Event event, Instant now, Outbox& out);

  Generation generation() const { return membership_.generation; }

 private:
  static constexpr size_t kMostEarly = 100'000;

  void notice(const Notice& notice, Instant now, Outbox& out);
  void deliver(Event& event, Instant now, Outbox& out);
  void arrived(MessageArrived& arrived, Instant now, Outbox& out);
  void everyone(Event& event, Instant now, Outbox& out);
  void give(StateMachineId target, Event& event, Instant now, Outbox& out);
  void give_to_shared_state(StateMachine& machine, Event& event, Instant now, Outbox& out);
  void prepared(Instant now, Outbox& out);
  bool awaited(StateMachineId id) const;

  NodeId self_;
  Membership membership_;   // epoch 0 until the first MembershipChanged
  bool renumbers_ = false;  // some party's seat is not its NodeId
  bool parting_ = false;
  bool prepared_ = true;
  bool state_failed_ = false;  // the machines of shared state get no more events, and no successors
  std::vector<std::pair<StateMachineId, Event>> held_;  // for machines that are not made yet
  std::function<void(const Membership&)> renew_;
  std::vector<Envelope> early_;  // messages of later epochs
  std::array<std::unique_ptr<StateMachine>, 5> machines_;
};

}  // namespace hemiola
