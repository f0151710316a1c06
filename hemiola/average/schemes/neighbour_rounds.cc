#include "hemiola/average/schemes/neighbour_rounds.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "hemiola/average/graphs/topology.h"
#include "hemiola/average/replicas/messages.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola {

Graph mixing_graph(const ReplicaGroup& replica_group) {
  const std::string& name = replica_group.options().topology;
  const uint32_t n = replica_group.size();
  Topology topology = parse_topology(!name.empty() ? name : n <= 4 ? "ring" : "random(4)");
  topology.edges = replica_group.options().edges;
  return graph_of(topology, n, replica_group.options().seed);
}

NeighbourRounds::NeighbourRounds(ReplicaGroup& replica_group)
    : Strategy(replica_group),
      backup_(replica_group.options().rule.kind == AverageRule::Kind::backup),
      graph_(mixing_graph(replica_group)),
      tree_(spanning_tree(graph_)),
      links_(replica_group) {
  members_ = std::vector<Member>(replica_group.local().size());
  for (const WorkerId w : replica_group.local()) {
    Member& m = member(w);
    m.id = w;
    const MixRow row = metropolis_row(graph_, w.value);
    for (size_t i = 0; i < row.neighbour_weights.size(); ++i) {
      m.neighbours.push_back(
          {WorkerId{graph_.neighbours[w.value][i]}, static_cast<float>(row.neighbour_weights[i])});
    }
    m.ended_rounds = std::make_unique<EndedRounds>(tree_, w.value);
    if (backup_) m.rule = std::make_unique<TreeRule>(graph_, tree_, w.value);
  }
}

void NeighbourRounds::stepped(WorkerId worker, Instant, Outbox& out) {
  advance(member(worker), out);
}

void NeighbourRounds::became_idle(WorkerId worker, Instant, Outbox& out) {
  Member& m = member(worker);
  m.idle_since_round = m.round;
  m.ended_rounds->ask(m.idle_since_round);
  advance(m, out);
}

bool NeighbourRounds::exchanges_complete(WorkerId worker) const {
  const Member& m = member(worker);
  return m.ended_rounds->all(m.idle_since_round);
}

bool NeighbourRounds::all_exchanges_complete() const {
  return std::ranges::none_of(members_, &Member::ready);
}

float NeighbourRounds::step_weight(WorkerId worker) const {
  const AverageOptions& options = replica_group_.options();
  if (!options.correct_participation) return 1;
  return static_cast<float>(std::min(1.0 + member(worker).missed, options.max_correction));
}

void NeighbourRounds::on_message(const Envelope& message, Instant, Outbox& out) {
  const PeerMessage parsed = PeerMessage::of(message, replica_group_.place());
  const PeerHead& head = parsed.head;
  if (message.kind != Kind::mix && !parsed.tail.empty()) refuse("a control message with a payload");
  Member& m = member(head.to);
  bool is_accepted = false;
  switch (message.kind) {
    case Kind::ask_ended:
    case Kind::ended:
      is_accepted = m.ended_rounds->on_tree_message(head.from.value, message.kind, head.round);
      break;
    case Kind::subtree_used:
    case Kind::cycle:
      is_accepted =
          m.rule && m.rule->on_tree_message(head.from.value, message.kind, head.round, head.extra);
      break;
    default: {
      const auto from = std::find_if(m.neighbours.begin(), m.neighbours.end(),
                                     [&](const Neighbour& n) { return n.id == head.from; });
      is_accepted = from != m.neighbours.end() && is_valid(m, *from, message.kind, head.round);
      if (is_accepted) record_message(m, *from, parsed, out);
    }
  }
  if (!is_accepted) refuse("a message for an unexpected round or edge");
  advance(m, out);
}

bool NeighbourRounds::is_valid(const Member& m, const Neighbour& from, Kind kind,
                               uint32_t round) const {
  if (round > m.round + max_rounds_ahead()) return false;
  const auto at = from.rounds.find(round);
  const PeerRound known = at == from.rounds.end() ? PeerRound{} : at->second;
  if (kind == Kind::mix && round < m.round) return false;
  if (!backup_) return kind == Kind::mix;
  switch (kind) {
    case Kind::close:
      return true;
    case Kind::done:
      return !known.skips;
    case Kind::skip:
      return !known.done;
    case Kind::mix:
      return round == m.round && m.ready && known.done;
    default:
      return false;
  }
}

// A message about a round that this worker has skipped is not recorded, because its own `skip` is
// on its way and tells the sender all that it needs to know.
void NeighbourRounds::record_message(Member& m, Neighbour& from, const PeerMessage& message,
                                     Outbox& out) {
  const Kind kind = message.kind;
  const uint32_t round = message.head.round;
  if (kind == Kind::mix) exchange_of(m, round).receive(message);
  if (backup_ && kind != Kind::done) raise_closed(m, round + 1, from.id, out);
  if (kind == Kind::close || round < m.round) return;
  PeerRound& received = from.rounds[round];
  if (kind == Kind::skip) {
    received.skips = true;
  } else {
    received.done = true;
  }
}

ChunkExchange& NeighbourRounds::exchange_of(Member& m, uint32_t round) {
  return m.exchanges.try_emplace(round, replica_group_, links_, m.id, round).first->second;
}

void NeighbourRounds::advance(Member& m, Outbox& out) {
  for (;;) {
    if (!m.ready && becomes_ready(m)) mark_ready(m, out);
    if (m.ready && m.closed <= m.round) try_close_round(m, out);
    if (m.closed <= m.round) break;
    if (!m.ready) {
      skip_round(m, out);
    } else if (exchange(m, out)) {
      end_round(m, out);
    } else {
      break;
    }
  }
  send_tree_messages(m, out);
}

// An idle worker becomes ready only when another worker needs it, so it never starts a round.
bool NeighbourRounds::becomes_ready(const Member& m) const {
  if (replica_group_.waits(m.id)) return true;
  if (!replica_group_.is_idle(m.id)) return false;
  if (m.closed > m.round) return true;
  return std::any_of(m.neighbours.begin(), m.neighbours.end(), [&](const Neighbour& n) {
    const auto received = n.rounds.find(m.round);
    return received != n.rounds.end() && received->second.done;
  });
}

void NeighbourRounds::mark_ready(Member& m, Outbox& out) {
  m.ready = true;
  if (!backup_) return;
  for (const Neighbour& n : m.neighbours) send_control(m, n.id, Kind::done, m.round, out);
}

void NeighbourRounds::try_close_round(Member& m, Outbox& out) {
  if (!backup_ || m.neighbours.empty()) {
    m.closed = m.round + 1;
    return;
  }
  std::vector<uint8_t> ready;
  for (Neighbour& n : m.neighbours) {
    const auto received = n.rounds.find(m.round);
    ready.push_back(received != n.rounds.end() && received->second.done);
  }
  const std::string_view reason = m.rule->closes(ready);
  if (reason.empty()) return;
  count_reason(std::string(reason));
  m.closed_by_self = m.round + 1;
  raise_closed(m, m.round + 1, m.id, out);
}

// A worker that is not ready for the round sends `skip` instead, which implies that it is closed.
void NeighbourRounds::raise_closed(Member& m, uint32_t closed, WorkerId received_from,
                                   Outbox& out) {
  if (closed <= m.closed) return;
  m.closed = closed;
  if (m.round + 1 == closed && !m.ready && !replica_group_.is_idle(m.id)) return;
  for (const Neighbour& n : m.neighbours) {
    if (n.id != received_from) send_control(m, n.id, Kind::close, closed - 1, out);
  }
}

void NeighbourRounds::skip_round(Member& m, Outbox& out) {
  for (const Neighbour& n : m.neighbours) send_control(m, n.id, Kind::skip, m.round, out);
  ++m.missed;
  ++m.participation.missed;
  m.participation.longest_gap = std::max(m.participation.longest_gap, m.missed);
  next_round(m);
}

// Sending begins on each edge as soon as the edge is known to be used. Mixing begins when it is
// known for every edge whether it is used.
bool NeighbourRounds::exchange(Member& m, Outbox& out) {
  ChunkExchange& chunks = exchange_of(m, m.round);
  bool all_are_known = true;
  for (Neighbour& n : m.neighbours) {
    const PeerRound& received = n.rounds[m.round];
    if (!n.sent && (received.done || !backup_)) {
      n.sent = true;
      chunks.begin(n.id, n.weight, Kind::mix, out);
    }
    all_are_known = all_are_known && (received.skips || received.done);
  }
  chunks.send_window(out);
  return all_are_known && chunks.mix(out);
}

void NeighbourRounds::end_round(Member& m, Outbox& out) {
  MixRecord record{m.round, m.rule ? m.rule->cycle() : m.round, {}, {}};
  for (Neighbour& n : m.neighbours) record.used.push_back(n.rounds[m.round].done);
  record.row = metropolis_row(graph_, m.id.value, record.used);
  if (!backup_ && !m.neighbours.empty()) count_reason("all neighbours were ready");
  if (m.rule) m.rule->ended(m.round, record.used);
  m.recent.push_back(std::move(record));
  if (m.recent.size() > kRecent) m.recent.pop_front();
  ++m.participation.taken;
  m.missed = 0;
  next_round(m);
  if (replica_group_.waits(m.id)) replica_group_.release(m.id, out);
}

void NeighbourRounds::next_round(Member& m) {
  for (Neighbour& n : m.neighbours) {
    n.rounds.erase(m.round);
    n.sent = false;
  }
  m.exchanges.erase(m.round);
  ++m.round;
  if (backup_ && !m.neighbours.empty() && m.closed_by_self != m.round)
    count_reason("another worker closed the round");
  m.ready = false;
  m.ended_rounds->reached(m.round);
}

void NeighbourRounds::send_control(const Member& m, WorkerId to, Kind kind, uint32_t round,
                                   Outbox& out, uint32_t extra) {
  out.send(replica_group_.node_of(to), kind, encode(PeerHead{m.id, to, round, extra}));
}

void NeighbourRounds::send_tree_messages(Member& m, Outbox& out) {
  const auto send = [&](const std::vector<TreeMessage>& messages) {
    for (const TreeMessage& n : messages)
      send_control(m, WorkerId{n.to}, n.kind, n.round, out, n.extra);
  };
  send(m.ended_rounds->take_tree_messages());
  if (m.rule) send(m.rule->take_tree_messages());
}

std::string NeighbourRounds::waits_for(WorkerId worker) const {
  const Member& m = member(worker);
  const auto chunks = m.exchanges.find(m.round);
  for (const Neighbour& n : m.neighbours) {
    const auto at = n.rounds.find(m.round);
    const bool lacks_chunk = chunks != m.exchanges.end() && chunks->second.waits_for(n.id);
    const bool has_arrived =
        at != n.rounds.end() && (at->second.skips || (at->second.done && !lacks_chunk));
    if (!has_arrived) return fmt::format("worker {}", n.id.value);
  }
  return m.closed > m.round ? "nobody" : "workers further away";
}

}  // namespace hemiola
