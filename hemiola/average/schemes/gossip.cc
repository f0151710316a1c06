#include "hemiola/average/schemes/gossip.h"

#include <algorithm>
#include <utility>

#include "hemiola/average/graphs/topology.h"

namespace hemiola {
namespace {

constexpr uint64_t kPartnerDraws = 0x9055;
constexpr uint32_t kMaxDoublings = 4;  // after busy answers, ask again within 2^4 steps

}  // namespace

Gossip::Gossip(ReplicaGroup& replica_group) : Strategy(replica_group), links_(replica_group) {
  const AverageOptions& options = replica_group.options();
  Topology topology = parse_topology(options.topology.empty() ? "complete" : options.topology);
  topology.edges = options.edges;
  const Graph graph = base_graph(topology, replica_group.size(), options.seed);
  for (const WorkerId w : replica_group.local()) {
    Member& m = members_.emplace_back();
    m.due = options.rule.every;
    m.draws = Random(mix(options.seed, w.value, kPartnerDraws));
    for (const uint32_t neighbours : graph.neighbours[w.value])
      m.partners.push_back(WorkerId{neighbours});
  }
}

void Gossip::stepped(WorkerId worker, Instant, Outbox& out) {
  Member& m = member(worker);
  staleness_.add(static_cast<int32_t>(std::exchange(m.mixes, 0)));
  replica_group_.release(worker, out);
  if (m.due > 0) --m.due;
  if (m.due > 0 || m.asked || m.partners.empty()) return;
  m.due = replica_group_.options().rule.every;
  m.asked = draw_partner(m);
  m.sent = send_values(Kind::propose, worker, *m.asked, out);
}

WorkerId Gossip::draw_partner(Member& m) {
  size_t i = m.draws.below(m.partners.size());
  if (m.partners[i] == m.was_busy) i = (i + 1) % m.partners.size();
  m.was_busy.reset();
  return m.partners[i];
}

// Returns the values as they were sent.
Bytes Gossip::send_values(Kind kind, WorkerId from, WorkerId to, Outbox& out) {
  const Bytes body = links_.message({from, to});
  out.send(replica_group_.node_of(to), kind, body);
  return body.slice(sizeof(PeerHead), body.size() - sizeof(PeerHead));
}

void Gossip::on_message(const Envelope& envelope, Instant, Outbox& out) {
  const PeerMessage message = PeerMessage::of(envelope, replica_group_.place());
  const auto& [kind, head, tail] = message;
  Member& m = member(head.to);
  if (!std::binary_search(m.partners.begin(), m.partners.end(), head.from)) {
    refuse("an exchange between workers without an edge");
  }
  const bool answers = m.asked == head.from;
  if (kind == Kind::busy && answers && tail.empty()) return on_busy(m);
  if (kind == Kind::accept && !answers && sabotage() == AverageSabotage::answers_twice) {
    if (tail.size() == m.sent.size()) add_half(message, m.sent);
    return;
  }
  if (kind != Kind::propose && !(kind == Kind::accept && answers)) {
    refuse("neither a question of gossip nor its answer");
  }
  if (LinkCopies* copies = links_.hold(head.to, head.from, tail)) copies->take();
  answers ? on_answer(message, out) : on_proposal(message, out);
}

void Gossip::on_proposal(const PeerMessage& proposal, Outbox& out) {
  const WorkerId worker = proposal.head.to, proposer = proposal.head.from;
  Member& m = member(worker);
  if (!m.asked) {
    const Bytes mine = send_values(Kind::accept, worker, proposer, out);
    if (sabotage() != AverageSabotage::pull_only) add_half(proposal, mine);
  } else if (sabotage() == AverageSabotage::hold_and_wait) {
    m.held.push_back(proposal);
  } else {
    out.send(replica_group_.node_of(proposer), Kind::busy,
             with_floats(PeerHead{worker, proposer}, {}));
  }
}

void Gossip::on_answer(const PeerMessage& answer, Outbox& out) {
  Member& m = member(answer.head.to);
  add_half(answer, m.sent);
  count_reason(answer.kind == Kind::accept ? "the partner was free" : "two asked each other");
  m.busy_in_a_row = 0;
  m.asked.reset();
  if (sabotage() != AverageSabotage::answers_twice) m.sent = {};
  for (const PeerMessage& proposal : std::exchange(m.held, {})) on_proposal(proposal, out);
}

// Backs off exponentially, because fewer proposals lead to more exchanges when most workers are
// busy.
void Gossip::on_busy(Member& m) {
  m.was_busy = std::exchange(m.asked, std::nullopt);
  m.sent = {};
  m.due =
      1 + static_cast<uint32_t>(m.draws.below(1u << std::min(m.busy_in_a_row++, kMaxDoublings)));
  count_reason("the partner was busy: another is asked");
}

void Gossip::add_half(const PeerMessage& theirs, const Bytes& mine) {
  const WorkerId worker = theirs.head.to;
  const std::span<float> values = replica_group_.values(worker);
  const LinkCopies* copies = links_.of(worker, theirs.head.from);
  const auto a = copies ? copies->theirs() : floats_of(theirs.tail);
  const auto b = copies ? copies->mine() : floats_of(mine);
  const float weight = 0.5f * (copies ? copies->agreement() : 1);
  for (size_t i = 0; i < values.size(); ++i) values[i] += weight * (a[i] - b[i]);
  ++member(worker).mixes;
  replica_group_.others_changed(worker);
}

}  // namespace hemiola
