// groups(M, S): workers form groups of about M. As soon as S members of a group are ready, these
// take their mean. Groups also trade with each other, and nobody waits for that. Yan, Shao:
// Asynchronous Distributed Data Parallelism for Machine Learning (LearningSys 2015); the blocks of
// a round as in US patent 11,373,116, claim 1.
//
// A round: members tell the group's controller when they are ready. It closes the round and names
// the members that take part. Each of them sends the others their blocks of its values, averages
// its own block, and returns to each the delta from what it sent to the mean. When all have all
// deltas, all add them to their values and continue. A late member keeps its values.
//
// A trade: the owners of the blocks of two groups' last means exchange the parts that overlap. Each
// sends its own group the delta to the mean of both, weighted by the groups' sizes. All members of
// both groups take it, or none.
//
// All deltas add up to zero over the workers that take them, whatever else changed the values
// meanwhile. So the mean over all workers stays.
//
// Regrouping by speed: controllers report their members' step times to worker 0, which sends them a
// new plan if that is worth it. A controller lets its members change groups once nothing is in
// flight in its own. Messages of an older plan change nothing.
#pragma once

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "hemiola/average/groups/controller.h"
#include "hemiola/average/groups/member.h"
#include "hemiola/average/groups/speeds.h"

namespace hemiola {

class GroupRounds final : public Strategy {
 public:
  explicit GroupRounds(ReplicaGroup& replica_group);

  void stepped(WorkerId worker, Instant now, Outbox& out) override;
  void rested(WorkerId worker, Instant now, Outbox& out) override;
  void all_rest() override { ++pass_; }
  void on_message(const Envelope& message, Instant now, Outbox& out) override;
  void on_timer(uint64_t tag, Instant now, Outbox& out) override;
  bool settled(WorkerId worker) const override { return seat(worker).member.settled(); }
  std::string waits_for(WorkerId worker) const override;

  WorkerId first() const { return replica_group_.local()[0]; }
  // REQUIRES below: the worker is on this node.
  const GroupPlan& plan(WorkerId worker) const { return seat(worker).member.plan(); }
  std::span<const float> values(WorkerId worker) const { return replica_group_.values(worker); }
  uint64_t stale() const { return stale_; }  // messages of older plans

 private:
  struct LocalSeat {
    GroupMember member;
    std::optional<GroupController> controller;
    std::optional<GroupPlan> next;    // entered once nothing is in flight in its group
    uint32_t reported = 0;            // up to this round of the controller
    std::vector<GroupMessage> later;  // of plans that the worker has not entered yet
  };

  LocalSeat& seat(WorkerId w) { return seats_[w.value - replica_group_.local()[0].value]; }
  const LocalSeat& seat(WorkerId w) const {
    return seats_[w.value - replica_group_.local()[0].value];
  }

  GroupSettings settings() const;
  void control(LocalSeat& s);
  void handle(LocalSeat& s, const GroupMessage& message, Instant now, Outbox& out);
  void handle_in_plan(LocalSeat& s, const GroupMessage& message, Instant now, Outbox& out);
  void after_control(LocalSeat& s, Instant now, Outbox& out);
  void report(LocalSeat& s, Instant now);
  void on_speeds(const GroupMessage& message);
  void send_plan(Kind kind, WorkerId from, WorkerId to, uint32_t plan, const GroupPlan& next);
  GroupPlan read_plan(const GroupMessage& message) const;
  void enter(LocalSeat& s, GroupPlan plan, Instant now, Outbox& out);

  const std::unique_ptr<LinkBasis> basis_;  // with a codec
  GroupPost post_;
  std::vector<LocalSeat> seats_;  // of the local workers
  std::optional<GroupSpeeds> speeds_;
  uint32_t pass_ = 0;
  uint64_t stale_ = 0;
};

}  // namespace hemiola
