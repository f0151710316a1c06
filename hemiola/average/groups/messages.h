// The messages of the scheme `groups` (groups.h).
#pragma once

#include <span>
#include <vector>

#include "hemiola/average/replicas/messages.h"
#include "hemiola/core/place.h"
#include "hemiola/core/state_machine.h"

namespace hemiola {

enum class GroupWork : uint32_t {
  round,
  trade,
};

// The header of every message. The payload that follows it is called the *tail*. The messages and
// their tails are:
//
// Between the members and the controller of a group:
//   member_ready  to the controller: a ReadyTail
//   begin_round   to members: a round begins; a Participant for each member in it
//   trade         to members: a trade begins; a TradeTail
//   done          to the controller: the member has added all deltas
//   close         to members: the round or trade is over, because all members have sent `done`; for
//                 a round, a uint32_t that says whether the owners keep its mean for a trade
//   ended         to the controller: the member has seen `close`
//   drained       to a member without work left: all rounds and trades that this group began are
//                 over; the header's `id` repeats the `sequence` of that member's last ReadyTail
//   regrouped     to members: the new GroupPlan
//
// Between members, each about one chunk of a segment (member.h):
//   block         to the owner of a block: the sender's values
//   block_delta   from the owner: the delta
//   block_mean    between owners in two groups: their means where their blocks overlap
//   chunk_taken   to the owner, in a trade: the member has added the delta
//
// Between the controllers of two groups:
//   propose, accept      offer or accept a trade; an OfferTail
//   busy                 the proposal is declined
//   done                 to the proposing group: all members of the other have added their deltas
//   close                from the proposing group: the members of both groups have done so
//   ended                to the proposing group: all members of the other have seen `close`
//
// Between controllers and worker 0:
//   speeds        to worker 0: the step time of each member
//   regroup       from worker 0: the new plan
struct GroupHead {
  WorkerId from;
  WorkerId to;
  uint32_t plan = 0;
  GroupWork work{};
  uint32_t group = 0;               // the group that began the round or trade
  uint32_t id = 0;                  // the number of the round or trade, counted by that group
  uint32_t segment = 0, chunk = 0;  // indices; only in messages between members
};

struct ReadyTail {
  uint32_t sequence = 0;  // counts a worker's member_ready messages
  uint32_t pass = 0;
  uint32_t idle = 0;
};

struct Participant {
  WorkerId worker;
  uint32_t sequence = 0;  // of its last member_ready
};

struct OfferTail {
  uint32_t size = 0;  // of the sending group
  std::vector<WorkerId> owners;
  auto fields() { return std::tie(size, owners); }
};

// The sizes are the numbers of members of this group and of the other one.
struct TradeTail {
  uint32_t round = 0;  // the round whose mean is traded
  uint32_t own_size = 0, other_size = 0;
  std::vector<WorkerId> owners, other_owners;
  auto fields() { return std::tie(round, own_size, other_size, owners, other_owners); }
};

using GroupMessage = WorkerMessage<GroupHead>;

class GroupSender {
 public:
  explicit GroupSender(const Place& place) : place_(place) {}

  // Everything that is sent until the next open() goes to `out`.
  void open(Outbox& out) { out_ = &out; }

  // `fill(std::byte*)` writes the tail of `bytes` bytes.
  template <class Fill>
  void send(Kind kind, GroupHead head, size_t bytes, Fill&& fill) {
    MutableBytes body(sizeof head + bytes);
    std::memcpy(body.data(), &head, sizeof head);
    fill(body.data() + sizeof head);
    out_->send(place_.node_of(head.to), kind, std::move(body).freeze());
  }
  void send(Kind kind, GroupHead head, std::span<const std::byte> tail = {}) {
    send(kind, head, tail.size(), [&](std::byte* to) {
      if (!tail.empty()) std::memcpy(to, tail.data(), tail.size());
    });
  }

  GroupMessage parse(const Envelope& message) const { return GroupMessage::of(message, place_); }

 private:
  const Place place_;
  Outbox* out_ = nullptr;
};

}  // namespace hemiola
