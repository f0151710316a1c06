// Decides who is right when the nodes' results are far apart, and announces the verdict.
//
// A machine has one vote however many nodes it has, because they share its faults. Only in a
// dispute within one machine does each of its nodes vote. A node votes for the nearest result,
// and has no vote if it is erratic, that is, contradicts itself. If the votes are equal, a finite
// result wins, and then that of a node that is no newcomer.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "hemiola/core/membership.h"
#include "hemiola/core/state_machine.h"
#include "hemiola/steps/messages.h"

namespace hemiola::steps {

using ResultDigests = std::map<NodeId, ResultDigest>;  // by rank

struct Verdict {
  enum class Kind : uint8_t {
    conviction,
    refusal,  // the losers are newcomers, and may be the ones that are right
    tie       // `winner` is no better than the losers
  };

  Kind kind = Kind::conviction;
  NodeId winner;
  std::vector<NodeId> losers;
};

class Jury {
 public:
  using Contradict = std::function<bool(NodeId, NodeId)>;

  Jury(std::vector<Member> members, bool only_warns)
      : members_(std::move(members)), only_warns_(only_warns) {}

  size_t nodes() const { return members_.size(); }
  std::string name_of(NodeId node) const { return members_[node.value].description(); }
  uint64_t machine_of(NodeId node) const { return members_[node.value].domain.machine; }
  // How many votes `nodes` have in a dispute between `parties`.
  size_t votes_of(const std::set<NodeId>& nodes, const std::set<NodeId>& parties) const;

  // The nodes that contradict another.
  static std::set<NodeId> parties(const ResultDigests& digests, const Contradict& contradict);
  // Empty if there are no parties, or only erratic ones.
  std::optional<Verdict> vote(const ResultDigests& digests, const Contradict& contradict,
                              const std::set<NodeId>& erratic = {}) const;
  // The node whose hash most machines have. A tie goes to the lowest rank.
  NodeId most_common(const std::map<NodeId, uint64_t>& hashes) const;

  // `subject` is such as "model after 32 steps". Returns false if the job may go on, because it
  // only warns. Otherwise the losers' machines fail, or after a tie all nodes, which ends the
  // generation.
  bool announce(const Verdict& verdict, const ResultDigests& digests, const std::string& subject,
                Outbox& out);
  // Warns of each node only once.
  void warn_of(NodeId node, const std::string& text, Outbox& out);

  // Called for each program, which knows whether the promise has ended before.
  void note_promise(bool promises_equal_bits) { promises_equal_bits_ &= promises_equal_bits; }
  // For any difference without a verdict. It warns unless there has been a warning of `node`.
  void end_promise(NodeId node, NodeId other, uint64_t step, Outbox& out);

 private:
  void send_to_all(Kind kind, const Bytes& body, Outbox& out) const;
  void add_neighbours(std::map<NodeId, StepsFailed>& failures) const;

  const std::vector<Member> members_;
  const bool only_warns_;
  std::set<NodeId> warned_of_;
  bool promises_equal_bits_ = true;
};

}  // namespace hemiola::steps
