#include "hemiola/average/schemes/pushsum.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <string>
#include <utility>

#include "hemiola/average/graphs/topology.h"
#include "hemiola/core/check.h"
#include "hemiola/core/random.h"

namespace hemiola {
namespace {

// This is not inlined, so that the sender and the receiver of a share run the same machine code,
// and one gains exactly what the other loses.
[[gnu::noinline]] void add_multiple(std::span<float> values, float factor,
                                    std::span<const float> x) {
  for (size_t i = 0; i < values.size(); ++i) values[i] += factor * x[i];
}

}  // namespace

PushSum::PushSum(ReplicaGroup& replica_group) : Strategy(replica_group), links_(replica_group) {
  const AverageOptions& options = replica_group.options();
  Topology topology = parse_topology(options.topology.empty() ? "one-peer" : options.topology);
  topology.edges = options.edges;
  for (uint32_t step = 0; step < period_of(topology, replica_group.size()); ++step) {
    graphs_.push_back(graph_of(topology, replica_group.size(), step, options.seed));
    // The proof that there is no deadlock (pushsum.h) needs equal in- and out-degrees.
    const auto in = in_lists(graphs_.back());
    for (uint32_t w = 0; w < replica_group.size(); ++w) {
      HEMIOLA_CHECK(in[w].size() == graphs_.back().out[w].size());
    }
  }
  for (const Graph& g : graphs_) {
    for (const auto& to : g.out) expected_delay_ += static_cast<double>(to.size());
  }
  expected_delay_ /= static_cast<double>(graphs_.size() * replica_group.size());
  members_.resize(replica_group.local().size());
  continue_from_mean();
  for (const Graph& g : graphs_) {
    const auto in = in_lists(g);
    for (const WorkerId w : replica_group.local()) {
      for (const uint32_t from : in[w.value]) {
        member(w).next[WorkerId{from}].step = next_step(WorkerId{from}, w, 0);
      }
    }
  }
}

void PushSum::continue_from_mean() {
  for (Member& m : members_) m.masses.assign(replica_group_.chunks(), 1);
}

// The first step from `least` on in which `from` sends to `to`. REQUIRES: there is one.
uint32_t PushSum::next_step(WorkerId from, WorkerId to, uint32_t least) const {
  for (uint32_t step = least; step < least + graphs_.size(); ++step) {
    const auto& out = graph(step).out[from.value];
    if (std::binary_search(out.begin(), out.end(), to.value)) return step;
  }
  HEMIOLA_CHECK(false);
}

// A worker whose message must arrive before this worker's next step.
std::optional<WorkerId> PushSum::late_sender(WorkerId worker) const {
  const Member& m = member(worker);
  const int64_t needed = int64_t{m.steps} - 1 - replica_group_.options().rule.max_lag;
  for (const auto& [from, next] : m.next) {
    if (next.step <= needed) return from;
  }
  return std::nullopt;
}

void PushSum::stepped(WorkerId worker, Instant, Outbox& out) {
  if (replica_group_.options().sabotage == AverageSabotage::resets_mass) {
    for (uint32_t chunk = 0; chunk < replica_group_.chunks(); ++chunk) {
      const auto scale = static_cast<float>(1 / std::exchange(member(worker).masses[chunk], 1));
      for (float& x : replica_group_.values(worker, chunk)) x *= scale;
    }
  }
  push(worker, out);
  if (late_sender(worker)) return;
  count_reason("no message was missing");
  release(worker, out);
}

// Nothing is in flight when all workers are idle, so the steps may count from 0 after a restart.
// The values are saved because rounding prevents recomputing them exactly from the model.
void PushSum::state(StateFields& fields) {
  for (const WorkerId w : replica_group_.local()) {
    const std::string name = std::to_string(w.value);
    fields.number("mass." + name, member(w).masses[0]);
    for (uint32_t chunk = 1; chunk < replica_group_.chunks(); ++chunk) {
      fields.number(fmt::format("mass.{}.{}", name, chunk), member(w).masses[chunk]);
    }
    fields.floats("values." + name, replica_group_.values(w));
  }
}

void PushSum::became_idle(WorkerId worker, Instant, Outbox& out) { push_while_idle(worker, out); }

void PushSum::release(WorkerId worker, Outbox& out) {
  replica_group_.release(worker, out, member(worker).masses);
}

void PushSum::push(WorkerId worker, Outbox& out) {
  ++member(worker).steps;
  send_window(worker, out);
}

// The acknowledgement of a last chunk may be deferred, so the window must not depend on it.
bool PushSum::may_send(const Member& m, WorkerId worker) const {
  if (is_last(m.unsent.chunk)) return true;
  return std::ranges::all_of(graph(m.unsent.step).out[worker.value], [&](uint32_t to) {
    const auto is_in_window = [&](const ShareHead& p) {
      return p.to.value == to && !is_last(p.chunk);
    };
    return std::ranges::count_if(m.open, is_in_window) < replica_group_.chunking().window;
  });
}

void PushSum::send_window(WorkerId worker, Outbox& out) {
  Member& m = member(worker);
  while (m.unsent.step < m.steps && may_send(m, worker)) {
    send_shares(worker, out);
    if (is_last(m.unsent.chunk++)) m.unsent = {m.unsent.step + 1, 0};
  }
}

void PushSum::send_shares(WorkerId worker, Outbox& out) {
  const Member& m = member(worker);
  std::vector<WorkerId> plain, encoded;
  for (const uint32_t r : graph(m.unsent.step).out[worker.value]) {
    (links_.of(worker, WorkerId{r}) ? encoded : plain).push_back(WorkerId{r});
  }
  const auto parts = static_cast<float>(plain.size() + encoded.size() + 1);
  const double mass = m.masses[m.unsent.chunk] / parts;
  if (!plain.empty()) send_plain_shares(worker, plain, 1 / parts, mass, out);
  if (!encoded.empty()) send_encoded_shares(worker, encoded, mass, out);
}

// The worker subtracts what it has sent rather than computing its own share, so that the sum is
// preserved up to the last bit.
void PushSum::send_plain_shares(WorkerId worker, std::span<const WorkerId> to, float part,
                                double mass, Outbox& out) {
  Member& m = member(worker);
  const auto [step, chunk] = m.unsent;
  const std::span<float> values = replica_group_.values(worker, chunk);
  const auto write_share = [&](float* share) {
    for (size_t i = 0; i < values.size(); ++i) share[i] = part * values[i];
  };
  for (const WorkerId peer : to) {
    const ShareHead head{worker, peer, step, chunk, mass};
    send(head, with_floats(head, values.size(), write_share), out);
  }
  const auto count = static_cast<float>(to.size());
  for (float& x : values) x -= count * (part * x);
  m.masses[chunk] -= count * mass;
}

void PushSum::send_encoded_shares(WorkerId worker, std::span<const WorkerId> to, double mass,
                                  Outbox& out) {
  Member& m = member(worker);
  const auto [step, chunk] = m.unsent;
  const std::span<float> values = replica_group_.values(worker, chunk);
  const auto scale = static_cast<float>(1 / m.masses[chunk]);
  model_.resize(values.size());
  for (size_t i = 0; i < values.size(); ++i) model_[i] = scale * values[i];
  for (const WorkerId peer : to) {
    LinkCopies& copies = *links_.of(worker, peer);
    ShareHead head{worker, peer, step, chunk};
    Writer body(sizeof head + copies.bytes_for_message(chunk));
    body.put(head);
    copies.encode(chunk, model_, body);
    head.mass = mass * copies.share_sent(chunk) * copies.share_sent(chunk);
    body.patch(0, head);
    add_multiple(values, -static_cast<float>(head.mass), copies.mine(chunk));
    m.masses[chunk] -= head.mass;
    send(head, std::move(body).take(), out);
  }
}

void PushSum::send(const ShareHead& head, Bytes body, Outbox& out) {
  out.send(replica_group_.node_of(head.to), Kind::push, std::move(body));
  member(head.from).open.push_back(head);
}

void PushSum::push_while_idle(WorkerId worker, Outbox& out) {
  Member& m = member(worker);
  while (m.steps <= m.latest_received_step && !late_sender(worker)) push(worker, out);
}

void PushSum::on_message(const Envelope& message, Instant, Outbox& out) {
  const auto [kind, head, tail] = WorkerMessage<ShareHead>::of(message, replica_group_.place());
  if (kind == Kind::push) return on_push(head, tail, out);
  const Kind answer = is_last(head.chunk) ? Kind::done : Kind::chunk_taken;
  if (kind != answer || !tail.empty()) refuse("an unexpected push-sum message");
  on_ack(head, out);
}

void PushSum::on_push(const ShareHead& head, const Bytes& tail, Outbox& out) {
  const WorkerId worker = head.to;
  Member& m = member(worker);
  const auto next = m.next.find(head.from);
  const bool is_expected = std::isfinite(head.mass) && head.mass >= 0 && next != m.next.end() &&
                           next->second == Position{head.step, head.chunk};
  if (!is_expected) refuse("an invalid share");
  add_share(head, tail);
  if (!is_last(next->second.chunk++)) return ack(head, out);
  replica_group_.count_change_by_others(worker);
  lateness_.add(static_cast<int32_t>(int64_t{m.steps} - 1 - head.step));
  next->second = {next_step(head.from, worker, head.step + 1), 0};
  m.latest_received_step = std::max<int64_t>(m.latest_received_step, head.step);
  if (replica_group_.waits(worker) && !late_sender(worker)) {
    count_reason("a missing message arrived");
    release(worker, out);
  }
  const bool had_no_open_push = !m.has_open_push();
  if (replica_group_.is_idle(worker)) push_while_idle(worker, out);
  if (had_no_open_push && m.has_open_push()) {
    m.deferred_ack = head;
  } else {
    ack(head, out);
  }
}

void PushSum::add_share(const ShareHead& head, const Bytes& tail) {
  const ReceivedChunk received = links_.read(head.to, head.from, head.chunk, tail);
  LinkCopies* copies = links_.of(head.to, head.from);
  if (copies) copies->apply_received(received);
  const bool lost = replica_group_.options().sabotage == AverageSabotage::lost_shares &&
                    mix(head.from.value, head.to.value, head.step) % 10 == 0;
  if (lost) return;
  add_multiple(replica_group_.values(head.to, head.chunk),
               copies ? static_cast<float>(head.mass) : 1,
               copies ? copies->theirs(head.chunk) : floats_of(tail));
  member(head.to).masses[head.chunk] += head.mass;
}

void PushSum::on_ack(const ShareHead& head, Outbox& out) {
  Member& m = member(head.to);
  std::erase_if(m.open, [&](const ShareHead& p) {
    return p.to == head.from && p.step == head.step && p.chunk == head.chunk;
  });
  send_window(head.to, out);
  if (!m.has_open_push() && m.deferred_ack) ack(*std::exchange(m.deferred_ack, std::nullopt), out);
}

void PushSum::ack(const ShareHead& head, Outbox& out) {
  out.send(replica_group_.node_of(head.from), is_last(head.chunk) ? Kind::done : Kind::chunk_taken,
           with_floats(ShareHead{head.to, head.from, head.step, head.chunk}, {}));
}

std::string PushSum::waits_for(WorkerId worker) const {
  const auto sender = late_sender(worker);
  return sender ? fmt::format("worker {}", sender->value) : "nobody";
}

std::vector<PushSum::ShareHead> PushSum::open() const {
  std::vector<ShareHead> pushed;
  for (const Member& m : members_) pushed.insert(pushed.end(), m.open.begin(), m.open.end());
  return pushed;
}

bool PushSum::has(const ShareHead& pushed) const {
  return Position{pushed.step, pushed.chunk} < member(pushed.to).next.at(pushed.from);
}

}  // namespace hemiola
