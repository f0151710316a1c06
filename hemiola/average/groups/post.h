// Messages between the workers of `groups`.
#pragma once

#include <span>

#include "hemiola/average/replicas/messages.h"
#include "hemiola/core/place.h"
#include "hemiola/core/state_machine.h"

namespace hemiola {

// What members of a group do together.
enum class GroupWork : uint32_t {
  fuse,   // the mean of the ready members
  trade,  // of the group's mean with another group's
};

// Begins every message. What follows it, between members and the controller of their group:
//   member_ready: to the controller: ReadyTail
//   fuse:         to members: a Seat for each that takes part
//   done:         to the controller: I have all deltas; close: to members: take them
//   ended:        to the controller: I have taken them
//   may_rest:     to a member at rest: nothing is in flight; `id` is that of the seat
//   regrouped:    to a member: its new plan: number, sizes and workers of all groups
// between members: block: floats, to the block's owner; block_delta: floats, from it
// between controllers of two groups:
//   propose, accept: size of the group, workers that own the blocks of its mean; busy
//   done, close, ended: as above, for whole groups
//   trade:        to members: TradeTail, workers that own blocks in this and in the other group
//   block_mean:   between owners of the two groups: floats, where their blocks overlap
// speeds: to worker 0: seconds per step, by member; regroup: the new plan, from it to controllers
struct GroupHead {
  WorkerId from;
  WorkerId to;
  uint32_t plan = 0;
  GroupWork work{};
  uint32_t group = 0;  // the one that began the work
  uint32_t id = 0;     // of the work, counted by that group
};

struct ReadyTail {
  uint32_t seat = 0;  // counts a worker's member_ready messages
  uint32_t pass = 0;
  uint32_t rests = 0;
};

struct Seat {
  WorkerId worker;
  uint32_t seat = 0;  // of its last member_ready
};

struct TradeTail {
  uint32_t round = 0;  // whose mean is traded
  uint32_t own_size = 0, other_size = 0;
};

using GroupMessage = WorkerMessage<GroupHead>;

class GroupPost {
 public:
  explicit GroupPost(const Place& place) : place_(place) {}

  // Everything that is sent until the next call goes to `out`.
  void open(Outbox& out) { out_ = &out; }

  // `fill(std::byte*)` writes the tail.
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

  GroupMessage take(const Envelope& message) const { return GroupMessage::of(message, place_); }

 private:
  const Place place_;
  Outbox* out_ = nullptr;
};

}  // namespace hemiola
