#include "hemiola/average/schemes/gossip.h"

#include <algorithm>
#include <utility>

#include "hemiola/average/graphs/topology.h"
#include "hemiola/unstable/kernels/vec.h"

namespace hemiola {
namespace {

constexpr uint64_t kGossipPartnerSalt = 0x9055;
constexpr uint32_t kMaxDoublings = 4;  // the back-off after `busy` is at most 2^4 steps

}  // namespace

Gossip::Gossip(ReplicaGroup& replica_group) : Strategy(replica_group), links_(replica_group) {
  const AverageOptions& options = replica_group.options();
  Topology topology = parse_topology(options.topology.empty() ? "complete" : options.topology);
  topology.edges = options.edges;
  const Graph graph = graph_of(topology, replica_group.size(), options.seed);
  for (const WorkerId w : replica_group.local()) {
    Member& m = members_.emplace_back();
    m.steps_until_proposal = options.rule.every;
    m.random = Random(mix(options.seed, w.value, kGossipPartnerSalt));
    for (const uint32_t neighbour : graph.neighbours[w.value])
      m.partners.push_back(WorkerId{neighbour});
  }
}

bool Gossip::needs_values(WorkerId worker) const {
  const Member& m = member(worker);
  return m.steps_until_proposal <= 1 && !m.exchange && !m.partners.empty();
}

void Gossip::stepped(WorkerId worker, Instant, Outbox& out) {
  Member& m = member(worker);
  staleness_.add(static_cast<int32_t>(std::exchange(m.mixes, 0)));
  replica_group_.release(worker, out);
  const bool proposes = needs_values(worker);
  if (m.steps_until_proposal > 0) --m.steps_until_proposal;
  if (!proposes) return;
  m.steps_until_proposal = replica_group_.options().rule.every;
  m.partner = draw_partner(m);
  m.awaits_answer = true;
  m.exchange = std::make_unique<ChunkExchange>(replica_group_, links_, worker);
  m.exchange->begin(m.partner, 0.5f, Kind::propose, out);
}

bool Gossip::all_exchanges_complete() const {
  return std::ranges::none_of(members_, [](const Member& m) { return m.exchange != nullptr; });
}

WorkerId Gossip::draw_partner(Member& m) {
  size_t i = m.random.below(m.partners.size());
  if (m.partners[i] == m.last_busy_partner) i = (i + 1) % m.partners.size();
  m.last_busy_partner.reset();
  return m.partners[i];
}

void Gossip::on_message(const Envelope& envelope, Instant, Outbox& out) {
  const PeerMessage message = PeerMessage::of(envelope, replica_group_.place());
  const auto& [kind, head, tail] = message;
  Member& m = member(head.to);
  if (!std::binary_search(m.partners.begin(), m.partners.end(), head.from)) {
    refuse("an exchange between workers without an edge");
  }
  const bool is_from_partner = m.exchange && m.partner == head.from;
  const bool is_answer = is_from_partner && m.awaits_answer;
  if (is_answer && kind == Kind::busy && tail.empty()) return on_busy(m);
  if (is_answer && (kind == Kind::accept || kind == Kind::propose)) return on_answer(message, out);
  if (kind == Kind::propose && head.extra == 0) return on_proposal(message, out);
  if (kind == Kind::accept && sabotage() == AverageSabotage::answers_twice) {
    return vec().add(replica_group_.values(head.to).data(), m.last_change.data(),
                     m.last_change.size());
  }
  if (kind != Kind::mix || !is_from_partner || is_answer) {
    refuse("an unexpected gossip message");
  }
  m.exchange->receive(message);
  advance(head.to, out);
}

void Gossip::on_proposal(const PeerMessage& proposal, Outbox& out) {
  const WorkerId worker = proposal.head.to, proposer = proposal.head.from;
  Member& m = member(worker);
  if (!m.exchange) {
    auto exchange = std::make_unique<ChunkExchange>(replica_group_, links_, worker);
    exchange->receive(proposal);
    exchange->begin(proposer, sabotage() == AverageSabotage::pull_only ? 0 : 0.5f, Kind::accept,
                    out);
    m.exchange = std::move(exchange);
    m.partner = proposer;
    advance(worker, out);
  } else if (sabotage() == AverageSabotage::hold_and_wait) {
    m.held_proposals.push_back(proposal);
  } else {
    const ReceivedChunk declined = links_.read(worker, proposer, 0, proposal.tail);
    if (LinkCopies* copies = links_.of(worker, proposer)) copies->apply_received(declined);
    out.send(replica_group_.node_of(proposer), Kind::busy,
             with_floats(PeerHead{worker, proposer}, {}));
  }
}

void Gossip::on_answer(const PeerMessage& answer, Outbox& out) {
  const WorkerId worker = answer.head.to;
  Member& m = member(worker);
  m.exchange->receive(answer);
  count_reason(answer.kind == Kind::accept ? "the partner was free"
                                           : "two workers chose each other as partners");
  m.busy_in_a_row = 0;
  m.awaits_answer = false;
  const std::span<const float> first_chunk = replica_group_.values(worker, 0);
  if (sabotage() == AverageSabotage::answers_twice)
    m.last_change.assign(first_chunk.begin(), first_chunk.end());
  advance(worker, out);
  for (size_t i = 0; i < m.last_change.size(); ++i)
    m.last_change[i] = first_chunk[i] - m.last_change[i];
}

void Gossip::advance(WorkerId worker, Outbox& out) {
  Member& m = member(worker);
  if (!m.exchange->mix(out)) return;
  m.exchange.reset();
  ++m.mixes;
  replica_group_.count_change_by_others(worker);
  replica_group_.offer_changes(worker);
  for (const PeerMessage& proposal : std::exchange(m.held_proposals, {}))
    on_proposal(proposal, out);
}

// Backs off exponentially, because fewer proposals lead to more exchanges when most workers are
// busy.
void Gossip::on_busy(Member& m) {
  m.last_busy_partner = m.partner;
  m.awaits_answer = false;
  m.exchange.reset();
  m.steps_until_proposal =
      1 + static_cast<uint32_t>(m.random.below(1u << std::min(m.busy_in_a_row++, kMaxDoublings)));
  count_reason("the partner was busy, so another was asked");
}

}  // namespace hemiola
