// One worker's part in the rounds and trades of its group (groups.h).
//
// A *segment* is a range of values whose chunks are sent in order: a block in a round, and the
// overlap of two groups' blocks in a trade. Deltas commute, so each is added as soon as it arrives.
//
// A sender begins with one window of chunks. In a round it sends another chunk for each delta that
// it gets back, and in a trade whenever all members of its group have confirmed a delta.
#pragma once

#include <deque>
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
  // The sequence number of a late member under AverageSabotage::overwrites_late_members.
  static constexpr uint32_t kOverwritten = UINT32_MAX;

  // `context` must outlive this object, or be nullptr if values are not compressed.
  GroupMember(ReplicaGroup& replica_group, GroupSender& sender, WorkerId self,
              std::shared_ptr<const GroupPlan> plan, LinkCodecContext* context);

  void report_ready(bool idle, uint32_t pass);
  // If the worker waits for a round or is idle, this repeats its last report to the new controller.
  // REQUIRES: no round or trade is in progress.
  void adopt_plan(std::shared_ptr<const GroupPlan> plan);
  // Throws InvalidMessage. REQUIRES: the message was sent under this member's plan.
  void on_message(const GroupMessage& message, Outbox& out);

  // Whether all rounds and trades that its group began are over. REQUIRES: the worker is idle.
  bool exchanges_complete() const { return drained_ == last_report_.sequence; }
  const GroupPlan& plan() const { return *plan_; }
  uint32_t group() const { return group_; }
  WorkerId controller() const { return plan_->controller(group_); }
  WorkerId self() const { return self_; }

 private:
  static constexpr uint32_t kNotAnOwner = UINT32_MAX;
  // Whether it is a round or a trade, the group that began it, and that group's number for it.
  using WorkKey = std::tuple<GroupWork, uint32_t, uint32_t>;

  struct Segment {
    Block range;
    WorkerId owner;  // in this group
    WorkerId other;  // in a trade: its owner in the other group
    uint32_t chunks = 0;
    uint32_t sent = 0;   // chunks of this worker's values, or in a trade of its mean
    uint32_t added = 0;  // chunks whose delta this worker has added
    // Only for the owner in a trade: how many chunks the other group has sent, and for each member
    // of this group, how many deltas it has confirmed with `chunk_taken`.
    uint32_t received = 0;
    std::vector<uint32_t> confirmed;
  };

  // A round or a trade in progress.
  struct Work {
    GroupHead head;  // of the controller's announcement
    bool announced = false;
    std::vector<GroupMessage> early;  // messages that came before the announcement
    std::vector<WorkerId> owners;     // of the blocks, in this group
    uint32_t index = kNotAnOwner;     // of this worker in `owners`
    std::vector<Segment> segments;    // in a round, one for each owner; some may be empty
    size_t deltas_left = 0;
    std::vector<float> mean;  // of this worker's block; kept only if groups trade
    // Only in a round:
    uint32_t sequence = 0;  // of the report that made this worker a participant
    // By participant: its chunks of this worker's block that have not been averaged yet.
    std::vector<std::deque<Bytes>> parts;
    std::vector<WorkerId> overwritten;
    // Only in a trade:
    double weight = 0;      // of the other group's mean: that group's size / the sum of both sizes
    bool is_lower = false;  // this group's index in the plan is lower than the other group's
  };

  // This worker's block of the mean of the last round that the controller has kept for a trade.
  struct Mean {
    uint32_t round = 0;
    uint32_t index = 0;  // of the block
    size_t owners = 0;   // the number of blocks in that round
    std::vector<float> values;
  };

  Block block(size_t index, const std::vector<WorkerId>& owners) const {
    return block_of(replica_group_.values(), index, owners.size());
  }
  Block chunk_of(const Segment& segment, uint32_t chunk) const;
  std::span<float> values_of(const Block& range) const {
    return replica_group_.values(self_).subspan(range.from, range.count);
  }
  // This worker's mean for a range within its block.
  std::span<const float> mean_of(const Work& work, const Block& range) const;
  GroupHead head_to(WorkerId to, const Work& work, uint32_t segment = 0, uint32_t chunk = 0) const;
  bool encoded(WorkerId peer) const { return codec_ && !replica_group_.here(peer); }
  void send_report();

  void add_segment(Work& work, const Block& range, WorkerId owner, WorkerId other = {}) const;
  void on_chunk(Work& work, const GroupMessage& message);
  void on_delta(Work& work, const GroupMessage& message);
  void count_delta(Work& work, Segment& segment);
  void end(Work work, const GroupMessage& message, Outbox& out);

  void begin_round(Work& work, const GroupMessage& message);
  void send_block_window(Work& work, uint32_t segment);
  void on_block(Work& work, const GroupMessage& message);
  void average_arrived(Work& work);
  void average_next(Work& work);
  void send_deltas(Work& work, std::span<const float> mean, std::span<float> own);

  void begin_trade(Work& work, const GroupMessage& message);
  void send_mean_window(Work& work, uint32_t segment);
  void on_block_mean(Work& work, const GroupMessage& message);
  void on_chunk_taken(Work& work, const GroupMessage& message);

  ReplicaGroup& replica_group_;
  GroupSender& sender_;
  const WorkerId self_;
  std::optional<GroupCodec> codec_;
  std::shared_ptr<const GroupPlan> plan_;
  uint32_t group_ = 0;
  ReadyTail last_report_;
  // The sequence number of the last report that the controller has answered with `drained`.
  uint32_t drained_ = 0;
  std::map<WorkKey, Work> works_;
  Mean mean_;
  std::vector<float> chunk_mean_, chunk_delta_;  // scratch space
};

}  // namespace hemiola
