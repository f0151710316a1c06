#include "hemiola/steps/jury.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <tuple>
#include <utility>

#include "hemiola/core/conviction.h"

namespace hemiola::steps {
namespace {

constexpr const char* kCauses =
    "the cause is faulty hardware, other libraries, or a value that each node keeps for itself, "
    "such as a counter of steps, a sum of losses or a random generator (use the step's number and "
    "loss, state() and the global generators, or set cluster.on_mismatch=warn)";

}  // namespace

size_t Jury::votes_of(const std::set<NodeId>& nodes, const std::set<NodeId>& parties) const {
  const uint64_t first = machine_of(*parties.begin());
  const bool is_internal =
      std::ranges::all_of(parties, [&](NodeId party) { return machine_of(party) == first; });
  std::set<std::pair<uint64_t, NodeId>> voters;
  for (const NodeId node : nodes)
    voters.emplace(machine_of(node), is_internal && machine_of(node) == first ? node : NodeId{0});
  return voters.size();
}

std::set<NodeId> Jury::parties(const ResultDigests& digests, const Contradict& contradict) {
  std::set<NodeId> found;
  for (const NodeId a : std::views::keys(digests)) {
    if (std::ranges::any_of(std::views::keys(digests), [&](NodeId b) { return contradict(a, b); }))
      found.insert(a);
  }
  return found;
}

std::optional<Verdict> Jury::vote(const ResultDigests& digests, const Contradict& contradict,
                                  const std::set<NodeId>& erratic) const {
  const std::set<NodeId> disputants = parties(digests, contradict);
  if (disputants.empty()) return std::nullopt;
  // Two healthy results may be far apart on one micro-batch, and still not contradict each other.
  const auto has_same_rivals = [&](NodeId node, NodeId party) {
    return std::ranges::all_of(disputants, [&](NodeId rival) {
      return contradict(node, rival) == contradict(party, rival);
    });
  };
  const auto sides_with = [&](const ResultDigest& own, NodeId party) {
    const double to_party = distance(own, digests.at(party));
    return to_party <= kHarmfulDistance && std::ranges::none_of(disputants, [&](NodeId rival) {
             return contradict(party, rival) && distance(own, digests.at(rival)) < to_party;
           });
  };
  std::map<NodeId, std::tuple<size_t, bool>> support;
  std::map<NodeId, bool> has_member;
  for (const NodeId party : disputants) {
    std::set<NodeId> supporters;
    for (const auto& [node, digest] : digests) {
      if (erratic.contains(party) || erratic.contains(node)) continue;
      if (!sides_with(digest, party) && !has_same_rivals(node, party)) continue;
      supporters.insert(node);
      has_member[party] |= disputants.contains(node) && !digest.is_newcomer;
    }
    support[party] = {votes_of(supporters, disputants), digests.at(party).is_finite()};
  }
  const auto rank = [&](NodeId party) { return std::pair(support[party], has_member[party]); };
  Verdict verdict{.winner = std::ranges::max(disputants, {}, rank)};
  if (erratic.contains(verdict.winner)) return std::nullopt;
  for (const NodeId party : disputants) {
    if (!contradict(party, verdict.winner)) continue;
    verdict.losers.push_back(party);
    if (support[party] < support[verdict.winner]) continue;
    const bool is_tie = rank(party) == rank(verdict.winner);
    verdict.kind = std::max(verdict.kind, is_tie ? Verdict::Kind::tie : Verdict::Kind::refusal);
  }
  if (verdict.kind == Verdict::Kind::tie)
    std::erase_if(verdict.losers, [&](NodeId loser) { return rank(loser) < rank(verdict.winner); });
  return verdict;
}

NodeId Jury::most_common(const std::map<NodeId, uint64_t>& hashes) const {
  std::set<NodeId> all;
  std::map<uint64_t, std::set<NodeId>> holders;
  for (const auto& [node, hash] : hashes) all.insert(node), holders[hash].insert(node);
  return std::ranges::max(all, {},
                          [&](NodeId node) { return votes_of(holders[hashes.at(node)], all); });
}

bool Jury::announce(const Verdict& verdict, const ResultDigests& digests,
                    const std::string& subject, Outbox& out) {
  Convictions convictions;
  std::map<NodeId, StepsFailed> failures;
  for (const NodeId loser : verdict.losers) {
    const uint64_t good = digests.at(loser).last_good_step;
    const std::string difference = fmt::format("{} differs from {} in its {}", name_of(loser),
                                               name_of(verdict.winner), subject);
    if (only_warns_) {
      warn_of(loser, difference, out);
    } else if (verdict.kind == Verdict::Kind::tie) {
      const std::string why = fmt::format(
          "{}, and no other machine can say which is right, so the job stops; they last agreed "
          "after {} steps; resume with one of them, or with a third; {}",
          difference, good, kCauses);
      send_to_all(Kind::steps_failed, encode(StepsFailed{why, ErrorCode::disputed}), out);
      return true;
    } else if (verdict.kind == Verdict::Kind::refusal) {
      failures.insert({loser,
                       {fmt::format("{}, and is refused because it came later; on either, {}",
                                    difference, kCauses),
                        ErrorCode::differs}});
    } else {
      const Member& member = members_[loser.value];
      convictions.all.push_back({member.machine_name(), member.node.value, good});
      failures.insert({loser,
                       {fmt::format("{}, and is left out; the last step known to be good is {}; {}",
                                    difference, good, kCauses),
                        ErrorCode::faulty}});
    }
  }
  if (!convictions.all.empty()) {
    send_to_all(Kind::convictions, encode(convictions), out);
    add_neighbours(failures);
  }
  for (const auto& [node, failure] : failures) out.send(node, Kind::steps_failed, encode(failure));
  return !only_warns_;
}

// They may share the fault. But the job needs a machine with which to go on.
void Jury::add_neighbours(std::map<NodeId, StepsFailed>& failures) const {
  std::map<uint64_t, StepsFailed> by_machine;
  for (const auto& [node, failure] : failures) by_machine.emplace(machine_of(node), failure);
  const auto is_faulty = [&](const Member& m) { return by_machine.contains(m.domain.machine); };
  if (std::ranges::all_of(members_, is_faulty)) return;
  for (NodeId node{0}; node.value < nodes(); ++node.value) {
    if (is_faulty(members_[node.value])) failures.emplace(node, by_machine.at(machine_of(node)));
  }
}

void Jury::warn_of(NodeId node, const std::string& text, Outbox& out) {
  if (warned_of_.insert(node).second) out.log(Level::warning, text);
}

void Jury::end_promise(NodeId node, NodeId other, uint64_t step, Outbox& out) {
  if (!std::exchange(promises_equal_bits_, false)) return;
  const Member& member = members_[node.value];
  send_to_all(Kind::other_bits, encode(OtherBits{member.machine_name(), member.node.value, step}),
              out);
  if (warned_of_.contains(node)) return;
  out.log(Level::warning,
          fmt::format("{} differs from {} in step {} by no more than rounding can explain, so this "
                      "run is not bitwise reproducible; "
                      "the usual causes are other processors, libraries or threads, kernels that "
                      "are chosen by timing, and a value that each node keeps for itself",
                      name_of(node), name_of(other), step));
}

void Jury::send_to_all(Kind kind, const Bytes& body, Outbox& out) const {
  for (NodeId node{0}; node.value < nodes(); ++node.value) out.send(node, kind, body);
}

}  // namespace hemiola::steps
