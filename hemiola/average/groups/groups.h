// groups(M, S): workers form groups of up to M, and a group averages as soon as S of its members
// are *ready*, having finished a step. Groups average with each other asynchronously. See Yan,
// Shao: Asynchronous Distributed Data Parallelism for Machine Learning (LearningSys 2015).
//
// A group's first worker, its *controller*, announces who takes part in a round. The values are cut
// into one *block* per participant, as in US patent 11,373,116, claim 1. A block's owner computes
// its mean, and returns to each participant a *delta*: the mean minus what that participant sent.
// Training resumes when all have added their deltas. Late members are not touched.
//
// In a *trade*, for which no worker waits, two groups average their latest means, weighted by the
// groups' sizes. Owners whose blocks overlap exchange their values, and send their own group the
// delta from its mean to the joint one.
//
// The deltas of a round or a trade add up to zero, whatever else has changed the values meanwhile,
// so the mean over all workers is preserved.
//
// A *plan* says who is in which group, and follows the machines (plan.h). Controllers report step
// times to worker 0, which may answer with a new plan that regroups the workers by speed. A group
// adopts it once no round or trade is in progress. Messages of older plans are ignored.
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
  void became_idle(WorkerId worker, Instant now, Outbox& out) override;
  void all_idle() override { ++pass_; }
  void continue_from_mean() override;
  void on_message(const Envelope& message, Instant now, Outbox& out) override;
  // `tag` is the id of a controller's worker plus 1.
  void on_timer(uint64_t tag, Instant now, Outbox& out) override;
  bool exchanges_complete(WorkerId worker) const override {
    return local_worker(worker).member.exchanges_complete();
  }
  std::string waits_for(WorkerId worker) const override;

  WorkerId first() const { return replica_group_.local()[0]; }
  // The following functions require a worker of this node.
  const GroupPlan& plan(WorkerId worker) const { return local_worker(worker).member.plan(); }
  std::span<const float> values(WorkerId worker) const { return replica_group_.values(worker); }
  uint64_t stale() const { return stale_; }  // how many messages of older plans were ignored

 private:
  struct LocalWorker {
    GroupMember member;
    std::optional<GroupController> controller;
    std::optional<GroupPlan> next;                // a controller's new plan, not yet in effect
    uint32_t reported = 0;                        // the round of a controller's last report()
    std::vector<GroupMessage> deferred_messages;  // belong to plans that it has not adopted yet
  };

  LocalWorker& local_worker(WorkerId w) {
    return workers_[w.value - replica_group_.local()[0].value];
  }
  const LocalWorker& local_worker(WorkerId w) const {
    return workers_[w.value - replica_group_.local()[0].value];
  }

  GroupSettings settings() const;
  void reset_controller(LocalWorker& s);
  // Defers the messages of later plans, and ignores those of older ones.
  void handle(LocalWorker& s, const GroupMessage& message, Instant now, Outbox& out);
  void handle_in_plan(LocalWorker& s, const GroupMessage& message, Instant now, Outbox& out);
  void after_controller_event(LocalWorker& s, Instant now, Outbox& out);
  void report(LocalWorker& s, Instant now);
  void on_speeds(const GroupMessage& message);
  // Sends `next` in a message that belongs to the older plan with the number `plan`.
  void send_plan(Kind kind, WorkerId from, WorkerId to, uint32_t plan, const GroupPlan& next);
  GroupPlan read_plan(const GroupMessage& message) const;
  void adopt_plan(LocalWorker& s, GroupPlan plan, Instant now, Outbox& out);

  // Null if values are not compressed.
  const std::unique_ptr<LinkCodecContext> context_;
  GroupSender sender_;
  std::vector<LocalWorker> workers_;
  std::optional<GroupSpeeds> speeds_;  // only on worker 0's node
  uint32_t pass_ = 0;
  uint64_t stale_ = 0;
};

}  // namespace hemiola
