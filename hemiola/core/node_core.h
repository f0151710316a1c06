// Routes events to the state machines of one node, and hides membership changes from those of
// *shared state* (table, average and steps):
//
// - They live for one generation. After StopWorkers they get no more events, and on
//   MembershipChanged the `renew` callback replaces them.
// - They know nodes by position, so that members are always 0 to n - 1. Links and the cluster state
//   machine use NodeIds, and NodeCore translates between the two.
// - They get only messages of their own generation. Older ones are dropped, and newer ones are kept
//   until their generation begins.
#pragma once

#include <array>
#include <functional>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "hemiola/core/state_machine.h"
#include "hemiola/core/unopened_links.h"

namespace hemiola {

// Sees every event of a node and its effects, in order to measure who waits for whom.
class EventObserver {
 public:
  virtual ~EventObserver() = default;
  virtual void before_event(const Event& event, Instant now) = 0;
  // `sends` has only the messages to other nodes. The observer may set Outbox::Send::trace and
  // Call::cause.
  virtual void after_event(std::span<Outbox::Send> sends, std::span<Call* const> completions) = 0;
};

// Thread safety: use it from one thread at a time.
class NodeCore {
 public:
  explicit NodeCore(NodeId self) : self_(self) {}

  NodeId self() const { return self_; }
  void add(StateMachineId id, std::unique_ptr<StateMachine> machine);
  StateMachine* machine(StateMachineId id) { return machines_[static_cast<size_t>(id)].get(); }
  // Destroys the old state machine. The new one may be null.
  void replace(StateMachineId id, std::unique_ptr<StateMachine> machine);

  // `renew` is called on each MembershipChanged that includes this node, before any state machine
  // gets the notice.
  void on_renew(std::function<void(const Membership&)> renew) { renew_ = std::move(renew); }

  // `observer` must outlive this object.
  void observe(EventObserver& observer) { observer_ = &observer; }

  // Handles the event and everything that follows from it within the node, namely notices and
  // messages to itself. Afterwards `out` holds the effects that the driver must carry out. It still
  // has the notices, because a driver acts on some of them.
  void on(Event event, Instant now, Outbox& out);

  Generation generation() const { return membership_.generation; }

 private:
  static constexpr size_t kMaxEarlyMessages = 100'000;

  void handle(Event& event, Instant now, Outbox& out);
  void notice(const Notice& notice, Instant now, Outbox& out);
  void deliver(Event& event, Instant now, Outbox& out);
  void arrived(MessageArrived& arrived, Instant now, Outbox& out);
  void dispatch_to_all(Event& event, Instant now, Outbox& out);
  void dispatch(StateMachineId target, Event& event, Instant now, Outbox& out);
  void dispatch_to_shared_state(StateMachine& machine, Event& event, Instant now, Outbox& out);

  NodeId self_;
  // Its generation is 0 until the first MembershipChanged.
  Membership membership_;
  // Whether the position of any node in the membership differs from its NodeId.
  bool renumbers_ = false;
  // True from StopWorkers until the next generation begins.
  bool stopping_workers_ = false;
  // Set when a state machine of shared state has found a NaN or an infinity. These state machines
  // then get no more events and are not replaced.
  bool state_failed_ = false;
  std::function<void(const Membership&)> renew_;
  std::vector<Envelope> early_messages_;  // messages of later generations
  UnopenedLinks unopened_links_;
  std::array<std::unique_ptr<StateMachine>, 7> machines_;  // by StateMachineId
  EventObserver* observer_ = nullptr;
};

}  // namespace hemiola
