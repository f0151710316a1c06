// The membership: who is in the job. All machines of a node share it.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "hemiola/core/memory/bytes.h"
#include "hemiola/core/types.h"

namespace hemiola {

struct Member {
  NodeId node;
  std::string address;    // where its peers reach it: "unix:/path" or "tcp:host:port"
  uint32_t workers = 0;   // worker threads on it
  WorkerId first_worker;  // its workers are first_worker .. first_worker + workers - 1
  uint64_t instance = 0;  // tells two processes with the same NodeId apart
};

// A view is replaced only as a whole, by one with a larger epoch. Members are in order of
// seniority. The first one leads: it deals out work and decides who joins and leaves.
//
// Nodes in `leaving` were members before. They own no rows and their workers have stopped; they
// stay until the members have started under this view, to hand over their state. Every party has a
// seat: first the members by rank, then the leaving nodes.
struct Membership {
  Generation generation;
  std::vector<Member> members;
  std::vector<Member> leaving;
  bool begun = false;     // workers have already run under an earlier view
  std::string run;        // what the first leader told about the run, for example its folder
  bool finished = false;  // only if over(): the job was done, and not stopped early

  size_t nodes() const { return members.size(); }
  uint32_t workers() const {
    uint32_t sum = 0;
    for (const Member& m : members) sum += m.workers;
    return sum;
  }
  // The node's place among the members.
  std::optional<uint32_t> rank_of(NodeId node) const {
    const auto seat = seat_of(node);
    return seat && *seat < members.size() ? seat : std::nullopt;
  }

  size_t parties() const { return members.size() + leaving.size(); }
  const Member& party(size_t seat) const {
    return seat < members.size() ? members[seat] : leaving[seat - members.size()];
  }
  std::optional<uint32_t> seat_of(NodeId node) const {
    for (size_t seat = 0; seat < parties(); ++seat) {
      if (party(seat).node == node) return static_cast<uint32_t>(seat);
    }
    return std::nullopt;
  }
  bool has(NodeId node) const { return seat_of(node).has_value(); }
  // True for this very process only, not for another one with the same NodeId.
  bool has(NodeId node, uint64_t instance) const {
    const auto seat = seat_of(node);
    return seat && party(*seat).instance == instance;
  }
  bool leaves(NodeId node) const { return has(node) && !rank_of(node); }
  // True if some process is in both views.
  bool meets(const Membership& other) const {
    for (size_t seat = 0; seat < parties(); ++seat) {
      if (other.has(party(seat).node, party(seat).instance)) return true;
    }
    return false;
  }
  // The membership store holds such a view when the job has shut down gracefully.
  bool over() const { return generation > Generation{0} && parties() == 0; }
};

// The form in messages and in the membership store. A view does not decode if it has a node twice,
// or if its workers are not numbered in the order of members.
Bytes encode_membership(const Membership& membership);
std::optional<Membership> decode_membership(const Bytes& body);

}  // namespace hemiola
