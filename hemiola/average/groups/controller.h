// The controller of a group (groups.h) decides when a round begins, who takes part, and with which
// group to trade. It never sees the model's values.
//
// A round or trade ends in three steps: members send `done` when they have added all deltas, the
// controller answers `close` when all have, and they confirm with `ended`. A group is *drained*
// when no round or trade is in progress and no `ended` is outstanding.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "hemiola/average/groups/meetings.h"
#include "hemiola/average/groups/messages.h"
#include "hemiola/average/groups/plan.h"

namespace hemiola {

struct GroupSettings {
  // How many members must be ready or idle for a round to begin without the others.
  uint32_t quorum = 1;
  // The number of rounds after which the group proposes its next trade; 0: never. If the proposal
  // is declined, it tries again after the next round.
  uint32_t trade_every = 1;
  // Once a ready member has waited this long, two ready members suffice for a round; 0: never.
  Duration patience{};
  uint64_t seed = 1;  // for the random choice of the group to trade with
  // See AverageSabotage.
  bool overwrites_late_members = false;
};

class GroupController {
 public:
  struct MemberState {
    WorkerId worker;
    uint32_t sequence = 0;  // the sequence number of its last member_ready
    bool ready = false;
    bool idle = false;        // in `pass`
    uint32_t pass = 0;        // the pass that its last message named
    uint32_t drained = 0;     // its `sequence` when it was last told that the group is drained
    bool was_ready = false;   // `ready` at the start of its last round
    bool has_deltas = false;  // it has sent `done` in the current round
    uint32_t round = 0;       // the last round that it took part in
    uint32_t last_confirmed_round = 0;  // the last round for which it has sent `ended`
    // In the current trade: whether it has sent `done`, and whether it has sent `ended`.
    bool has_trade_deltas = false, confirmed_trade = false;
    Instant ready_since;
    std::optional<Instant> released;  // when it was allowed to begin its current step
    Duration computed;                // the total duration of the steps counted in `steps`
    uint32_t steps = 0;
  };

  GroupController(GroupSender& sender, WorkerId self, GroupSettings settings, const GroupPlan& plan,
                  uint32_t group);

  // Throws InvalidMessage. REQUIRES: the message was sent under this controller's plan.
  void on_message(const GroupMessage& message, Instant now);
  // Even a proposal of an older plan must be declined, or the other group would wait for ever.
  static void decline(GroupSender& sender, const GroupHead& proposal);
  void on_timer(Instant now) { try_begin_round(now); }
  void forget_mean() { mean_.reset(); }

  // Starts no further rounds or trades. Once those in progress have ended, is_drained() stays true.
  void freeze();
  bool is_drained() const;

  uint32_t round() const { return round_; }
  const std::vector<MemberState>& members() const { return members_; }
  // Why each round began, and how each proposed trade was answered, since the last call.
  std::vector<std::string> take_reasons() { return std::exchange(reasons_, {}); }
  std::optional<Instant> take_next_timer() { return std::exchange(next_timer_, std::nullopt); }
  std::string waits_for() const;

 private:
  struct OpenRound {
    std::vector<WorkerId> participants;  // in ascending order
    size_t left = 0;                     // participants that have not sent `done`
    uint32_t trades = 0;                 // the number of trades begun before this round
    bool in_trade = false;               // a trade was running when this round began
  };
  // `proposed`: this group waits for the answer to its proposal. `wanted`: the other group has
  // proposed a trade, but this one must first compute a mean in a round. `running`: deltas are
  // being computed and added. `closed`: the controller has sent `close`, and waits for the
  // confirmations.
  enum class TradeStage : uint8_t { proposed, wanted, running, closed };
  struct Trade {
    TradeStage stage{};
    uint32_t initiator = 0;  // the group that began it
    uint32_t id = 0;         // its number among that group's proposals
    uint32_t other = 0;
    uint32_t other_size = 0;
    std::vector<WorkerId> other_owners;
    size_t left = 0;  // members that have not sent `done` or, once closed, `ended`
    // The controller that accepted the trade sends the other controller `done` and `ended` on
    // behalf of its whole group, and the one that proposed it answers `done` with `close`.
    // `other_ready` is set when the other controller's `done` or `close` arrives, and `other_ended`
    // when its `ended` does.
    bool other_ready = false, other_ended = false;
  };
  struct Mean {
    uint32_t round = 0;
    std::vector<WorkerId> owners;
  };

  uint32_t size() const { return static_cast<uint32_t>(members_.size()); }
  WorkerId controller_of(uint32_t group) const { return plan_.controller(group); }
  MemberState* find(WorkerId worker);
  bool is_idle(const MemberState& member) const { return member.idle && member.pass == pass_; }
  void decline_wanted_trade();
  bool running() const { return trade_ && trade_->stage >= TradeStage::running; }
  GroupHead head_of(GroupWork work, uint32_t initiator, uint32_t id) const;
  void send(Kind kind, GroupHead head, WorkerId to, std::span<const std::byte> tail = {});

  void on_ready(MemberState& member, const GroupMessage& message, Instant now);
  void on_done(MemberState& member, const GroupHead& head, Instant now);
  void on_ended(MemberState& member, const GroupHead& head);
  void on_other_controller(const GroupMessage& message, Instant now);
  std::vector<uint32_t> available_members() const;  // indexes of the ready and the idle ones
  GroupState state(Instant now) const;
  void try_begin_round(Instant now);
  void begin_round();
  void end_round(Instant now);

  void propose();
  void on_proposal(const GroupMessage& message, Instant now);
  void read_owners(const GroupMessage& message, Trade& trade) const;
  void send_owners(Kind kind, const Trade& trade);
  void run_trade();
  void try_close_trade();
  void try_end_trade();
  void announce_drained();

  GroupSender& sender_;
  const WorkerId self_;
  const GroupSettings settings_;
  const GroupPlan plan_;
  const uint32_t group_;
  std::vector<MemberState> members_;
  GroupMeetings meetings_;
  uint32_t pass_ = 0;  // the latest pass; only members that are idle in this pass count as idle
  uint32_t round_ = 0;
  uint32_t rounds_since_trade_ = 0;
  uint32_t proposals_ = 0;
  uint32_t trades_ = 0;
  bool frozen_ = false;
  std::optional<OpenRound> open_round_;
  std::optional<Trade> trade_;
  // The latest mean that can be traded. A mean cannot be traded if its round overlapped with a
  // trade, because only some members may have applied that trade.
  std::optional<Mean> mean_;
  std::vector<std::string> reasons_;
  std::optional<Instant> next_timer_;
};

}  // namespace hemiola
