// One worker's part in averaging within its group (a *round*) and with another group (a *trade*).
// This is the scheme `groups` (groups.h), in which each worker trains its own copy of the model.
//
// The model's values are cut into *blocks*, and each participant owns one. A member sends the
// blocks of its values to their owners, averages the block that it owns, and collects the *deltas*
// (corrections towards the mean) that the owners return. It adds them to its values when the
// controller, the worker that coordinates the group, commits the exchange. A *plan* is an
// assignment of workers to groups.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <tuple>
#include <vector>

#include "hemiola/average/groups/codec.h"
#include "hemiola/average/groups/messages.h"
#include "hemiola/average/groups/plan.h"
#include "hemiola/average/replicas/strategy.h"

namespace hemiola {

class GroupMember {
 public:
  // A special value for the sequence number of a report, used only for a test's deliberate defect.
  // It marks a member whose values are overwritten by the mean.
  static constexpr uint32_t kTakesAll = UINT32_MAX;

  // `replica_group` gives access to the workers' copies of the model. `basis` holds the codec and
  // its buffers. It must outlive this object, or be nullptr if values are not compressed.
  GroupMember(ReplicaGroup& replica_group, GroupSender& sender, WorkerId self,
              std::shared_ptr<const GroupPlan> plan, LinkBasis* basis);

  // Reports to the controller that the worker has finished a step, or, if `idle` is set, all its
  // work in this pass over the data.
  void report_ready(bool idle, uint32_t pass);
  // Joins its group in the next plan and repeats its last report to the new controller.
  // REQUIRES: nothing is in flight.
  void enter(std::shared_ptr<const GroupPlan> plan);
  // Throws std::runtime_error for an invalid message. REQUIRES: it belongs to this plan.
  void on_message(const GroupMessage& message, Outbox& out);

  // Nothing that the worker or its group began is in flight. REQUIRES: it is idle.
  bool exchanges_complete() const { return drained_ == last_report_.sequence; }
  const GroupPlan& plan() const { return *plan_; }
  uint32_t group() const { return group_; }
  WorkerId controller() const { return plan_->controller(group_); }
  WorkerId self() const { return self_; }

 private:
  static constexpr uint32_t kNobody = UINT32_MAX;
  // Whether it is a round or a trade, the group that began it, and that group's number for it.
  using WorkKey = std::tuple<GroupWork, uint32_t, uint32_t>;

  // A round or a trade in progress. A *part* is what another worker has sent of the block that this
  // worker owns. Parts and deltas are indexed by sender. The owner of an empty block receives and
  // sends nothing.
  struct Work {
    bool announced = false;
    std::vector<GroupMessage> early;  // came before the controller announced the work
    std::vector<WorkerId> owners;     // of the blocks, in this group
    uint32_t index = kNobody;         // of this worker among them
    std::vector<Bytes> parts;         // of this worker's block, indexed like `owners` or `others`
    size_t parts_left = 0;
    std::vector<Bytes> deltas;
    size_t deltas_left = 0;
    Bytes mean;  // of this worker's block
    // Only in a round:
    uint32_t sequence = 0;              // of this worker's report when the round began
    std::vector<WorkerId> overwritten;  // only for a test's deliberate defect
    // Only in a trade:
    std::vector<WorkerId> others;  // the owners of the blocks in the other group
    double weight = 0;             // of the other group
  };

  // This worker's block of the mean of the last round, which is kept for a trade.
  struct Mean {
    uint32_t round = 0;
    uint32_t index = 0;
    size_t owners = 0;
    Bytes values;
  };

  Block block(size_t index, const std::vector<WorkerId>& owners) const {
    return block_of(replica_group_.values(), index, owners.size());
  }
  // A copy of the header `of`, addressed from this worker to `to`.
  GroupHead head_to(WorkerId to, const GroupHead& of) const;
  void send_report();
  // Records that the controller has announced the work, and prepares to collect its deltas.
  void announce(Work& work);
  void begin_round(Work& work, const GroupMessage& message);
  void begin_trade(Work& work, const GroupMessage& message);
  // Handles the messages in Work::early.
  void take_early(Work& work);
  void on_part(Work& work, const GroupMessage& message);
  void on_delta(Work& work, const GroupMessage& message);
  // Whether messages from and to worker `peer` are encoded.
  bool encoded(WorkerId peer) const { return codec_ && !replica_group_.here(peer); }
  void send_block(WorkerId to, const Block& of, const GroupHead& head);
  Bytes trade_delta(const Work& work, uint32_t owner, const GroupMessage& message) const;
  void average(Work& work, const GroupHead& head);
  void send_deltas(const Work& work, const GroupHead& head);
  void send_encoded_deltas(const Work& work, const GroupHead& head);
  void send_trade_deltas(Work& work, const GroupHead& head);
  void send_encoded_trade_deltas(Work& work, const GroupHead& head);
  // The controller has committed the work: adds the deltas to this worker's values.
  void end(Work work, const GroupMessage& message, Outbox& out);

  ReplicaGroup& replica_group_;
  GroupSender& sender_;
  const WorkerId self_;
  std::optional<GroupCodec> codec_;
  std::shared_ptr<const GroupPlan> plan_;
  uint32_t group_ = 0;
  ReadyTail last_report_;
  // The sequence number of the last report after which the controller has confirmed that nothing is
  // in flight.
  uint32_t drained_ = 0;
  std::map<WorkKey, Work> works_;
  Mean mean_;
};

}  // namespace hemiola
