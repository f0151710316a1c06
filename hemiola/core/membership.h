// The membership: which nodes belong to the job at present. It is never edited, but replaced by one
// of a later generation. Members are ranked by seniority, and rank 0 is the leader.
//
// A node that leaves gracefully stays in `leaving` until the members have resumed training and have
// copied what they need from it. It owns no parameters, and its workers have stopped. The members,
// followed by the leaving nodes, are the *participants*, and a node's index among them is its
// *position*.
//
// Generation 0 is no membership. The launcher lists the processes that it has started in it,
// beginning with the *founder*, which gathers the others and proposes the first membership.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "hemiola/core/fields.h"
#include "hemiola/core/memory/bytes.h"
#include "hemiola/core/types.h"

namespace hemiola {

// Says which nodes are likely to fail together. The numbers are hashes, and are only compared.
struct FailureDomain {
  uint64_t host = 0;
  uint64_t machine = 0;  // an agent or a container, of which a host may have several
};

struct Member {
  NodeId node;
  std::string address;  // where its peers reach it: "unix:/path" or "tcp:host:port"
  uint32_t workers = 0;
  WorkerId first_worker;  // its workers are first_worker .. first_worker + workers - 1
  uint64_t instance = 0;  // tells two processes with the same NodeId apart
  FailureDomain domain = {};
  bool is_launchers = false;  // the launcher has started it on its own machine

  // An address begins with its machine's name.
  std::string machine_name() const { return address.substr(0, address.rfind('/')); }
  std::string description() const {
    return "node " + std::to_string(node.value) + " on " + machine_name();
  }

  auto fields() {
    return std::tie(node, workers, first_worker, instance, address, domain, is_launchers);
  }
};

struct Membership {
  Generation generation;
  std::vector<Member> members;
  std::vector<Member> leaving;
  // Whether workers have run in an earlier generation.
  bool begun = false;
  // Encodes the ResumeFlags of the checkpoint to resume from. The first leader sets it.
  std::string run;

  size_t nodes() const { return members.size(); }
  uint32_t workers() const {
    uint32_t sum = 0;
    for (const Member& m : members) sum += m.workers;
    return sum;
  }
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
  bool shares_process_with(const Membership& other) const {
    for (size_t position = 0; position < participants(); ++position) {
      if (other.has(participant(position).node, participant(position).instance)) return true;
    }
    return false;
  }

  auto fields() { return std::tie(generation, members, leaving, begun, run); }
  // No node occurs twice, and the workers are numbered in the order of the members.
  bool is_valid() const;
};

// Whether the job could do without the rows of some members that want to leave.
enum class Drain : uint8_t { complete, pending, impossible };

}  // namespace hemiola
