// groups(M, S): synchronous averaging within small groups of workers, and asynchronous averaging
// between the groups.
//
// Waiting for all workers is slow when some straggle, so workers form groups of about M, and a
// group averages as soon as S of its members are ready. See Yan, Shao: Asynchronous Distributed
// Data Parallelism for Machine Learning (LearningSys 2015); the blocks of a round are as in US
// patent 11,373,116, claim 1. Each worker is a GroupMember, and the first worker of each group also
// runs its GroupController.
//
// A round within a group (`fuse`). Members report to the controller when they are ready, and it
// announces who takes part. Each participant owns one block of the values. It receives that block
// from the others, averages it, and returns to each of them the delta from what it sent to the
// mean. When all have all deltas, they add them to their values and continue. The values of a late
// member are not touched.
//
// An exchange between two groups (`trade`), for which nobody waits. The owners of the blocks of the
// two groups' last means exchange the parts that overlap. Each sends its own group the delta to the
// mean of both groups, weighted by their sizes. Either all members of both groups apply it, or
// none.
//
// The deltas of a round or a trade add up to zero over the workers that apply them, whatever else
// has changed the values meanwhile. The mean over all workers is therefore preserved.
//
// Regrouping by speed. Controllers report their members' step times to worker 0, which sends them a
// new plan if that promises enough gain. A controller lets its members change groups once nothing
// is in flight in its group. Messages that belong to an older plan are ignored.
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
  bool settled(WorkerId worker) const override { return local_worker(worker).member.settled(); }
  std::string waits_for(WorkerId worker) const override;

  WorkerId first() const { return replica_group_.local()[0]; }
  // The following functions require a worker of this node.
  const GroupPlan& plan(WorkerId worker) const { return local_worker(worker).member.plan(); }
  std::span<const float> values(WorkerId worker) const { return replica_group_.values(worker); }
  uint64_t stale() const { return stale_; }  // messages of older plans

 private:
  struct LocalWorker {
    GroupMember member;
    std::optional<GroupController> controller;
    std::optional<GroupPlan> next;    // adopted once nothing is in flight in its group
    uint32_t reported = 0;            // the round of the last report of speeds
    std::vector<GroupMessage> later;  // messages of plans that the worker has not adopted yet
  };

  LocalWorker& local_worker(WorkerId w) {
    return workers_[w.value - replica_group_.local()[0].value];
  }
  const LocalWorker& local_worker(WorkerId w) const {
    return workers_[w.value - replica_group_.local()[0].value];
  }

  GroupSettings settings() const;
  void control(LocalWorker& s);
  void handle(LocalWorker& s, const GroupMessage& message, Instant now, Outbox& out);
  void handle_in_plan(LocalWorker& s, const GroupMessage& message, Instant now, Outbox& out);
  void after_control(LocalWorker& s, Instant now, Outbox& out);
  void report(LocalWorker& s, Instant now);
  void on_speeds(const GroupMessage& message);
  void send_plan(Kind kind, WorkerId from, WorkerId to, uint32_t plan, const GroupPlan& next);
  GroupPlan read_plan(const GroupMessage& message) const;
  void enter(LocalWorker& s, GroupPlan plan, Instant now, Outbox& out);

  const std::unique_ptr<LinkBasis> basis_;  // with a codec
  GroupSender sender_;
  std::vector<LocalWorker> workers_;  // of the local workers
  std::optional<GroupSpeeds> speeds_;
  uint32_t pass_ = 0;
  uint64_t stale_ = 0;
};

}  // namespace hemiola
