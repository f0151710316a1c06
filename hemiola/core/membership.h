// The membership: which nodes belong to the job at present.
//
// Nodes fail, leave and join while a job runs, and all protocols must agree on who takes part. So a
// membership is never edited. It is replaced as a whole by one with a larger generation number, and
// all protocols on a node switch to the new one together.
//
// Members are ordered by how long they have been in the job, and a member's index in this order is
// its rank. The member of rank 0 is the leader, which assigns work and decides who joins and
// leaves.
//
// A node that leaves gracefully stays in `leaving` until the members have resumed training in the
// new generation and have copied the parameters that they need from it. It is no longer responsible
// for any of the model's parameters, and its workers have stopped. Members and leaving nodes
// together are the participants. A participant's position is its rank if it is a member, and the
// leaving nodes follow. For example, if node 1 of the nodes 0 to 3 leaves, then nodes 0, 2 and 3
// have the ranks 0, 1 and 2, and node 1 follows them at position 3.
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

struct Membership {
  Generation generation;
  std::vector<Member> members;
  std::vector<Member> leaving;
  // Whether training has begun, that is, workers have already run in an earlier generation.
  bool begun = false;
  // Identifies the run (this execution of the job). It encodes the run's id, its output folder, the
  // checkpoint to resume from, and any error in choosing these. The first leader sets it, and later
  // ones keep it.
  std::string run;
  // Meaningful only if over(): the job has done all its work and was not stopped early.
  bool finished = false;

  size_t nodes() const { return members.size(); }
  uint32_t workers() const {
    uint32_t sum = 0;
    for (const Member& m : members) sum += m.workers;
    return sum;
  }
  // Returns nullopt if the node is not a member.
  std::optional<uint32_t> rank_of(NodeId node) const {
    const auto position = position_of(node);
    return position && *position < members.size() ? position : std::nullopt;
  }

  size_t participants() const { return members.size() + leaving.size(); }
  const Member& participant(size_t position) const {
    return position < members.size() ? members[position] : leaving[position - members.size()];
  }
  std::optional<uint32_t> position_of(NodeId node) const {
    for (size_t position = 0; position < participants(); ++position) {
      if (participant(position).node == node) return static_cast<uint32_t>(position);
    }
    return std::nullopt;
  }
  bool has(NodeId node) const { return position_of(node).has_value(); }
  // Whether this very process takes part, rather than another one with the same NodeId.
  bool has(NodeId node, uint64_t instance) const {
    const auto position = position_of(node);
    return position && participant(*position).instance == instance;
  }
  bool leaves(NodeId node) const { return has(node) && !rank_of(node); }
  // Whether any process takes part in both memberships.
  bool shares_process_with(const Membership& other) const {
    for (size_t position = 0; position < participants(); ++position) {
      if (other.has(participant(position).node, participant(position).instance)) return true;
    }
    return false;
  }
  // Whether the job has shut down gracefully. The membership store (the service that records the
  // current membership) then holds a membership without participants, whose `run` says which run
  // has ended.
  bool over() const { return generation > Generation{0} && participants() == 0; }
};

// The encoding in messages and in the membership store. Decoding returns nullopt if the bytes are
// malformed, if a node occurs twice, or if the workers are not numbered in the order of the
// members.
Bytes encode_membership(const Membership& membership);
std::optional<Membership> decode_membership(const Bytes& body);

}  // namespace hemiola
