#include "hemiola/average/schemes/neighbour_rounds.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "hemiola/average/graphs/topology.h"
#include "hemiola/average/replicas/messages.h"
#include "hemiola/core/check.h"

namespace hemiola {
namespace {

constexpr size_t kMixBlock = 2 << 10;  // floats; a block stays in the L1 cache while it is mixed

}  // namespace

Graph mixing_graph(const ReplicaGroup& replica_group) {
  const std::string& name = replica_group.options().topology;
  const uint32_t n = replica_group.size();
  Topology topology = parse_topology(!name.empty() ? name : n <= 4 ? "ring" : "random(4)");
  topology.edges = replica_group.options().edges;
  if (topology.directed()) {
    throw Error("\"" + replica_group.options().rule.name() +
                "\" mixes along edges that go both ways, " + "and those of \"" + topology.text() +
                "\" do not; choose ring, torus, random(4), expander(4) or complete");
  }
  return base_graph(topology, n, replica_group.options().seed);
}

NeighbourRounds::NeighbourRounds(ReplicaGroup& replica_group)
    : Strategy(replica_group),
      backup_(replica_group.options().rule.kind == AverageRule::Kind::backup),
      graph_(mixing_graph(replica_group)),
      tree_(spanning_tree(graph_)),
      links_(replica_group) {
  for (const WorkerId w : replica_group.local()) {
    Member& m = members_.emplace_back();
    m.id = w;
    for (const uint32_t other : graph_.neighbours[w.value])
      m.neighbours.push_back({WorkerId{other}});
    m.ends = std::make_unique<EndedRounds>(tree_, w.value);
    if (backup_) m.rule = std::make_unique<TreeRule>(graph_, tree_, w.value);
  }
  change_.resize(std::min(kMixBlock, replica_group.values()));
}

void NeighbourRounds::stepped(WorkerId worker, Instant, Outbox& out) {
  advance(member(worker), out);
}

void NeighbourRounds::became_idle(WorkerId worker, Instant, Outbox& out) {
  Member& m = member(worker);
  m.wanted = m.round;
  m.ends->ask(m.wanted);
  advance(m, out);
}

bool NeighbourRounds::exchanges_complete(WorkerId worker) const {
  const Member& m = member(worker);
  return m.ends->all(m.wanted);
}

float NeighbourRounds::step_weight(WorkerId worker) const {
  const AverageOptions& options = replica_group_.options();
  if (!options.correct_participation) return 1;
  return static_cast<float>(std::min(1.0 + member(worker).missed, options.correction_most));
}

void NeighbourRounds::on_message(const Envelope& message, Instant, Outbox& out) {
  const PeerMessage taken = PeerMessage::of(message, replica_group_.place());
  const PeerHead& head = taken.head;
  if (message.kind != Kind::mix && !taken.tail.empty()) refuse("a note with extra bytes");
  Member& m = member(head.to);
  bool fits = false;
  switch (message.kind) {
    case Kind::ask_ended:
    case Kind::ended:
      fits = m.ends->on_note(head.from.value, message.kind, head.round);
      break;
    case Kind::subtree_used:
    case Kind::cycle:
      fits = m.rule && m.rule->on_note(head.from.value, message.kind, head.round, head.extra);
      break;
    default: {
      const auto from = std::find_if(m.neighbours.begin(), m.neighbours.end(),
                                     [&](const Neighbour& n) { return n.id == head.from; });
      fits = from != m.neighbours.end() && is_valid(m, *from, message.kind, head.round);
      if (fits) record_message(m, *from, message.kind, head.round, taken.tail, out);
    }
  }
  if (!fits) refuse("a message of a wrong round or edge");
  advance(m, out);
}

bool NeighbourRounds::is_valid(const Member& m, const Neighbour& from, Kind kind,
                               uint32_t round) const {
  if (round > m.round + furthest()) return false;
  const auto at = from.rounds.find(round);
  const PeerRound known = at == from.rounds.end() ? PeerRound{} : at->second;
  if (kind == Kind::mix && (round < m.round || !known.mix.empty())) return false;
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

// A message about a round that we have skipped can be ignored: our own `skip` is on its way and
// tells the sender all it needs.
void NeighbourRounds::record_message(Member& m, Neighbour& from, Kind kind, uint32_t round,
                                     const Bytes& tail, Outbox& out) {
  if (kind == Kind::mix) links_.hold(m.id, from.id, tail);
  if (backup_ && kind != Kind::done) raise_closed(m, round + 1, from.id, out);
  if (kind == Kind::close || round < m.round) return;
  PeerRound& received = from.rounds[round];
  if (kind == Kind::skip) {
    received.skips = true;
  } else {
    received.done = true;
  }
  if (kind == Kind::mix) received.mix = tail;
}

void NeighbourRounds::advance(Member& m, Outbox& out) {
  for (;;) {
    if (!m.ready && becomes_ready(m)) get_ready(m, out);
    if (m.ready && m.closed <= m.round) ask_rule(m, out);
    if (m.closed <= m.round) break;
    if (!m.ready) {
      skip_round(m, out);
    } else if (exchange(m, out)) {
      mix_and_end(m, out);
    } else {
      break;
    }
  }
  send_notes(m, out);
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

void NeighbourRounds::get_ready(Member& m, Outbox& out) {
  m.ready = true;
  if (!backup_) return;
  for (const Neighbour& n : m.neighbours) send_control(m, n.id, Kind::done, m.round, out);
}

void NeighbourRounds::ask_rule(Member& m, Outbox& out) {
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

// Forwards the decision that a round is closed. A worker that is not ready for the round sends
// `skip` instead, which implies it.
void NeighbourRounds::raise_closed(Member& m, uint32_t closed, WorkerId heard_from, Outbox& out) {
  if (closed <= m.closed) return;
  m.closed = closed;
  if (m.round + 1 == closed && !m.ready && !replica_group_.is_idle(m.id)) return;
  for (const Neighbour& n : m.neighbours) {
    if (n.id != heard_from) send_control(m, n.id, Kind::close, closed - 1, out);
  }
}

void NeighbourRounds::skip_round(Member& m, Outbox& out) {
  for (const Neighbour& n : m.neighbours) send_control(m, n.id, Kind::skip, m.round, out);
  ++m.missed;
  ++m.part.missed;
  m.part.longest_gap = std::max(m.part.longest_gap, m.missed);
  next_round(m);
}

// Sends the replica along the edges that are known to be used. Returns true once every neighbour
// has sent its replica or skipped the round.
bool NeighbourRounds::exchange(Member& m, Outbox& out) {
  bool all = true;
  for (Neighbour& n : m.neighbours) {
    const PeerRound& received = n.rounds[m.round];
    if (!n.sent && (received.done || !backup_)) {
      n.sent = true;
      out.send(replica_group_.node_of(n.id), Kind::mix, links_.message({m.id, n.id, m.round}));
    }
    all = all && (received.skips || !received.mix.empty());
  }
  return all;
}

void NeighbourRounds::mix_and_end(Member& m, Outbox& out) {
  MixRecord record{m.round, m.rule ? m.rule->cycle() : m.round, {}, {}};
  for (Neighbour& n : m.neighbours) record.used.push_back(n.rounds[m.round].done);
  record.row = metropolis_row(graph_, m.id.value, record.used);
  mix(m, record);
  if (!backup_ && !m.neighbours.empty()) count_reason("all neighbours were ready");
  if (m.rule) m.rule->ended(m.round, record.used);
  m.recent.push_back(std::move(record));
  if (m.recent.size() > kRecent) m.recent.pop_front();
  ++m.part.taken;
  m.missed = 0;
  next_round(m);
  if (replica_group_.waits(m.id)) replica_group_.release(m.id, out);
}

// Adds weighted differences, so that one end of an edge gains exactly what the other loses.
void NeighbourRounds::mix(Member& m, const MixRecord& record) {
  const std::span<float> values = replica_group_.values(m.id);
  struct Used {
    const float *theirs, *own;
    float weight;
  };
  std::vector<Used> used;
  for (size_t i = 0; i < m.neighbours.size(); ++i) {
    if (!record.used[i]) continue;
    Neighbour& n = m.neighbours[i];
    const auto weight = static_cast<float>(record.row.of[i]);
    if (LinkCopies* link = links_.of(m.id, n.id)) {
      link->take();
      used.push_back({link->theirs().data(), link->mine().data(), weight * link->agreement()});
    } else {
      used.push_back({floats_of(n.rounds[m.round].mix).data(), values.data(), weight});
    }
  }
  for (size_t from = 0; from < values.size(); from += kMixBlock) {
    const size_t count = std::min(kMixBlock, values.size() - from);
    std::fill_n(change_.begin(), count, 0.0f);
    for (const Used& u : used) {
      const float *theirs = u.theirs + from, *own = u.own + from;
      for (size_t j = 0; j < count; ++j) change_[j] += u.weight * (theirs[j] - own[j]);
    }
    for (size_t j = 0; j < count; ++j) values[from + j] += change_[j];
  }
}

void NeighbourRounds::next_round(Member& m) {
  for (Neighbour& n : m.neighbours) {
    n.rounds.erase(m.round);
    n.sent = false;
  }
  ++m.round;
  if (backup_ && !m.neighbours.empty() && m.closed_by_self != m.round)
    count_reason("another worker closed the round");
  m.ready = false;
  m.ends->reached(m.round);
}

void NeighbourRounds::send_control(const Member& m, WorkerId to, Kind kind, uint32_t round,
                                   Outbox& out, uint32_t extra) {
  const PeerHead head{m.id, to, round, extra};
  out.send(replica_group_.node_of(to), kind, std::move(Writer(sizeof head).put(head)).take());
}

void NeighbourRounds::send_notes(Member& m, Outbox& out) {
  const auto send = [&](const std::vector<Note>& notes) {
    for (const Note& n : notes) send_control(m, WorkerId{n.to}, n.kind, n.round, out, n.extra);
  };
  send(m.ends->take_notes());
  if (m.rule) send(m.rule->take_notes());
}

std::string NeighbourRounds::waits_for(WorkerId worker) const {
  const Member& m = member(worker);
  for (const Neighbour& n : m.neighbours) {
    const auto at = n.rounds.find(m.round);
    const bool here =
        at != n.rounds.end() &&
        (at->second.skips || (m.closed > m.round ? !at->second.mix.empty() : at->second.done));
    if (!here) return fmt::format("worker {}", n.id.value);
  }
  return m.closed > m.round ? "nobody" : "workers further away";
}

}  // namespace hemiola
