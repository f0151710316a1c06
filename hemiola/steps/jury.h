// Decides who is right when the nodes' digests contradict each other, and announces the verdict.
//
// A machine has one vote however many nodes it has, because they share its faults. Only in a
// dispute within one machine does each of its nodes vote. A node that contradicts itself has no
// vote. If the votes are equal, a finite result wins, and then that of a node that is no newcomer.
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
  // Empty if there are no parties.
  std::optional<Verdict> vote(const ResultDigests& digests, const Contradict& contradict,
                              const std::set<NodeId>& unrepeatable = {}) const;

  // `subject` is such as "model after 32 steps". Returns false if the job may go on, because it
  // only warns. Otherwise the losers' machines fail, or after a tie all nodes, which ends the
  // generation.
  bool announce(const Verdict& verdict, const ResultDigests& digests, const std::string& subject,
                Outbox& out);
  // Warns of each node only once.
  void warn_of(NodeId node, const std::string& text, Outbox& out);

 private:
  void add_neighbours(std::map<NodeId, StepsFailed>& failures) const;

  const std::vector<Member> members_;
  const bool only_warns_;
  std::set<NodeId> warned_of_;
};

}  // namespace hemiola::steps
