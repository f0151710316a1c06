// The synchronisation scheme groups(M, S): synchronous averaging within small groups of workers,
// and asynchronous averaging between the groups.
//
// Each worker trains its own copy of the model, whose parameters are called its *values*. A worker
// is *ready* when it has finished a training step. Waiting for all workers is slow when some
// straggle, so workers form groups of up to M, and a group averages as soon as S of its members are
// ready. See Yan, Shao: Asynchronous Distributed Data Parallelism for Machine Learning (LearningSys
// 2015). Each worker is a GroupMember. The first worker of each group is also its *controller*
// (GroupController), which coordinates the group.
//
// A *round* is one averaging within a group. Members report to the controller when they are ready,
// and it announces who takes part. The model's values are cut into one slice per participant, as in
// US patent 11,373,116, claim 1. The code calls a slice a *block*. Each participant owns one block.
// The others send it their values of that block, it computes the mean, and it returns to each
// sender a delta: the mean minus what that sender sent. The participants add the deltas to their
// values, and resume training when all participants have done so. The values of a member that was
// not ready in time are not touched.
//
// A *trade* is an averaging between two groups, for which no worker waits. Each group's latest mean
// is still spread over the owners of its blocks, and the two groups may have cut it differently. So
// each owner exchanges values with those owners in the other group whose blocks overlap its own. It
// computes the mean of both groups, weighted by their numbers of members, and sends the members of
// its own group the delta from their group's mean to this joint mean. All values travel in chunks,
// which are pieces of limited size (member.h).
//
// The deltas of a round or a trade add up to zero over the workers that apply them, whatever else
// has changed the values meanwhile. The mean over all workers is therefore preserved.
//
// Workers are regrouped by speed. Controllers report their members' step times to worker 0, which
// sends the controllers a new *plan* (an assignment of workers to groups) if it estimates a gain of
// at least 10% in steps per second. A controller lets its members change groups once no round or
// trade is in progress in its group. Messages that belong to an older plan are ignored.
#pragma once

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "hemiola/average/groups/controller.h"
#include "hemiola/average/groups/member.h"
#include "hemiola/average/groups/speeds.h"

namespace hemiola {

// Runs the scheme for the workers of one node, whose copies of the model are in `replica_group`.
// That object is not one of the groups above: it describes all workers of the job, and which of
// them run on this node. Strategy is the interface of averaging schemes. The node calls its methods
// when something happens, such as the end of a worker's step (stepped()). They add their messages
// and timers to `out`.
class GroupRounds final : public Strategy {
 public:
  explicit GroupRounds(ReplicaGroup& replica_group);

  void stepped(WorkerId worker, Instant now, Outbox& out) override;
  // A worker is *idle* when it has no steps left in this pass over the data.
  void became_idle(WorkerId worker, Instant now, Outbox& out) override;
  void all_idle() override { ++pass_; }  // all workers of the job are idle; a new pass begins
  void on_message(const Envelope& message, Instant now, Outbox& out) override;
  // A controller's timer has fired. `tag` is that worker's id plus 1.
  void on_timer(uint64_t tag, Instant now, Outbox& out) override;
  // For an idle worker: whether every round and trade begun by it or its group is over.
  bool exchanges_complete(WorkerId worker) const override {
    return local_worker(worker).member.exchanges_complete();
  }
  // Whom the worker waits for, as words for a message to the user.
  std::string waits_for(WorkerId worker) const override;

  WorkerId first() const { return replica_group_.local()[0]; }  // this node's first worker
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

  GroupSettings settings() const;  // the job's options that a controller needs, such as S
  // Gives the worker a new GroupController if its plan makes it a controller, and otherwise none.
  void reset_controller(LocalWorker& s);
  // Handles a message, keeps it for a later plan, or ignores it as too old. handle_in_plan() takes
  // those that belong to the worker's current plan.
  void handle(LocalWorker& s, const GroupMessage& message, Instant now, Outbox& out);
  void handle_in_plan(LocalWorker& s, const GroupMessage& message, Instant now, Outbox& out);
  // Called after a controller has handled an event. Sets a timer, reports step times or regroups,
  // if any of these is due.
  void after_controller_event(LocalWorker& s, Instant now, Outbox& out);
  void report(LocalWorker& s, Instant now);  // sends its members' step times to worker 0
  void on_speeds(const GroupMessage& message);
  // Sends the plan `next`, in a message that belongs to the older plan with the number `plan`.
  // The message type `kind` is `regroup` from worker 0 to a controller, and `regrouped` from a
  // controller to its members.
  void send_plan(Kind kind, WorkerId from, WorkerId to, uint32_t plan, const GroupPlan& next);
  GroupPlan read_plan(const GroupMessage& message) const;
  // Adopts a new plan, and handles the messages that have waited for it.
  void adopt_plan(LocalWorker& s, GroupPlan plan, Instant now, Outbox& out);

  // The compression method and its buffers, if values are sent compressed; otherwise nullptr.
  const std::unique_ptr<LinkCodecContext> context_;
  // Sends and parses the messages of this scheme.
  GroupSender sender_;
  std::vector<LocalWorker> workers_;   // one for each worker of this node
  std::optional<GroupSpeeds> speeds_;  // only on worker 0's node: the reported step times
  uint32_t pass_ = 0;                  // how many passes over the data have ended
  uint64_t stale_ = 0;
};

}  // namespace hemiola
