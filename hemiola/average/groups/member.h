// One worker's part in averaging within its group (a *round*) and with another group (a *trade*).
// This is the synchronisation scheme `groups` (groups.h), in which each worker trains its own copy
// of the model.
//
// The *controller* is the worker that coordinates the group. The *participants* of a round are the
// members that have reported to it that they have finished a step or have no steps left. The
// model's parameters, called its *values*, are cut into *blocks*, and each participant owns one. A
// participant sends the blocks of its values to their owners, averages the block that it owns, and
// adds the *deltas* (corrections towards the mean) that the owners return. A *plan* is an
// assignment of workers to groups, which may be replaced during training. In a trade, two groups
// average their means, each from a recent round.
//
// Everything travels in chunks, so that no message grows with the model. A *segment* is a range of
// values whose chunks are sent in order: a block in a round, and in a trade the range that a block
// of one group shares with a block of the other. A member adds the delta of a chunk as soon as it
// arrives, which is possible because the deltas of a round or a trade add up to zero over all
// workers that get them, so the overall mean is preserved in whatever order they are applied. A
// *window* is the fixed number of chunks that may be sent without an answer.
//
// - In a round, a participant sends an owner one window of chunks, and another chunk for each
//   delta that it gets back.
// - In a trade, an owner sends the other group one window of its block of the group's mean, and
//   another chunk whenever all members of its own group have confirmed, with the message
//   `chunk_taken`, that they have added a delta.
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
  // A member numbers its reports to the controller (report_ready()) with a *sequence number*. This
  // special sequence number marks a member that is not a participant of a round, but whose values
  // are overwritten by the round's mean. That is a deliberate defect, which a test enables to show
  // that it is detected.
  static constexpr uint32_t kOverwritten = UINT32_MAX;

  // `replica_group` describes all workers of the job, not just this group, and gives access to this
  // node's copies of the model. `sender` sends messages, and `self` is this worker. `context` holds
  // the codec, which compresses values, and its buffers. `context` must outlive this object, or be
  // nullptr if values are not compressed.
  GroupMember(ReplicaGroup& replica_group, GroupSender& sender, WorkerId self,
              std::shared_ptr<const GroupPlan> plan, LinkCodecContext* context);

  // Reports to the controller that the worker has finished a step, or, if `idle` is set, all its
  // steps in the pass over the data that has the number `pass`.
  void report_ready(bool idle, uint32_t pass);
  // Moves this worker to the group that `plan` assigns it to. If the worker waits for a round or
  // is idle, this repeats its last report to the new controller.
  // REQUIRES: no round or trade is in progress.
  void adopt_plan(std::shared_ptr<const GroupPlan> plan);
  // Throws InvalidMessage for an invalid message. REQUIRES: the message was sent under this
  // member's current plan.
  void on_message(const GroupMessage& message, Outbox& out);

  // Whether all rounds and trades that this worker's group began are over. REQUIRES: the worker has
  // reported that it is idle.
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
    Block range;     // the type Block describes any range of values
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
    GroupHead head;  // the header of the message in which the controller announced the work
    bool announced = false;
    std::vector<GroupMessage> early;  // messages that came before the announcement
    std::vector<WorkerId> owners;     // of the blocks, in this group
    uint32_t index = kNotAnOwner;     // of this worker in `owners`; kNotAnOwner if it is not there
    std::vector<Segment> segments;    // in a round, one for each owner; some may be empty
    size_t deltas_left = 0;           // the number of chunks whose delta is still to be added
    std::vector<float> mean;          // of this worker's block; kept only if groups trade
    // Only in a round:
    uint32_t sequence = 0;  // of the report that made this worker a participant
    // By participant: its chunks of this worker's block that have not been averaged yet.
    std::vector<std::deque<Bytes>> parts;
    std::vector<WorkerId> overwritten;  // the members that are marked with kOverwritten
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
  // The header of a message of this worker about the work.
  GroupHead head_to(WorkerId to, const Work& work, uint32_t segment = 0, uint32_t chunk = 0) const;
  // Whether messages from and to worker `peer` are compressed. Within a node they are not.
  bool encoded(WorkerId peer) const { return codec_ && !replica_group_.here(peer); }
  void send_report();

  void add_segment(Work& work, const Block& range, WorkerId owner, WorkerId other = {}) const;
  // Handles a message of another member, or of an owner in another group.
  void on_chunk(Work& work, const GroupMessage& message);
  void on_delta(Work& work, const GroupMessage& message);
  // Records that the segment's next delta has been added to the values.
  void count_delta(Work& work, Segment& segment);
  // Handles the controller's message that all members have added all deltas of the work.
  void end(Work work, const GroupMessage& message, Outbox& out);

  void begin_round(Work& work, const GroupMessage& message);
  void send_block_window(Work& work, uint32_t segment);
  void on_block(Work& work, const GroupMessage& message);
  // Averages the chunks of this worker's block that have arrived from all participants.
  void average_arrived(Work& work);
  void average_next(Work& work);
  // For one chunk of this worker's block: sends the other participants their deltas towards `mean`,
  // and adds this worker's delta to `own`, its values of that chunk.
  void send_deltas(Work& work, std::span<const float> mean, std::span<float> own);

  void begin_trade(Work& work, const GroupMessage& message);
  void send_mean_window(Work& work, uint32_t segment);
  // Handles a chunk of the other group's mean.
  void on_block_mean(Work& work, const GroupMessage& message);
  void on_chunk_taken(Work& work, const GroupMessage& message);

  ReplicaGroup& replica_group_;
  GroupSender& sender_;
  const WorkerId self_;
  std::optional<GroupCodec> codec_;
  std::shared_ptr<const GroupPlan> plan_;
  uint32_t group_ = 0;
  ReadyTail last_report_;  // the contents of this worker's latest report to the controller
  // The controller answers an idle worker's report once all rounds and trades that the group began
  // are over. This is the sequence number of the last report that it has answered in this way.
  uint32_t drained_ = 0;
  std::map<WorkKey, Work> works_;
  Mean mean_;
  std::vector<float> chunk_mean_, chunk_delta_;  // scratch space
};

}  // namespace hemiola
