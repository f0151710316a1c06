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

// Both ends of a share run the same machine code, so one gains exactly what the other loses.
[[gnu::noinline]] void add_times(std::span<float> values, float times, std::span<const float> x) {
  for (size_t i = 0; i < values.size(); ++i) values[i] += times * x[i];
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
  for (const Graph& g : graphs_) {
    const auto in = in_lists(g);
    for (const WorkerId w : replica_group.local()) {
      for (const uint32_t from : in[w.value]) {
        member(w).next[WorkerId{from}] = next_step(WorkerId{from}, w, 0);
      }
    }
  }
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
std::optional<WorkerId> PushSum::late(WorkerId worker) const {
  const Member& m = member(worker);
  const int64_t needed = int64_t{m.steps} - 1 - replica_group_.options().rule.late;
  for (const auto& [from, next] : m.next) {
    if (next <= needed) return from;
  }
  return std::nullopt;
}

void PushSum::stepped(WorkerId worker, Instant, Outbox& out) {
  if (replica_group_.options().sabotage == AverageSabotage::restarted_mass) {
    const auto scale = static_cast<float>(1 / std::exchange(member(worker).mass, 1));
    for (float& x : replica_group_.values(worker)) x *= scale;
  }
  push(worker, out);
  if (late(worker)) return;
  count_reason("no message was missing");
  release(worker, out);
}

// Nothing is in flight when all workers are idle, so the steps may count from 0 after a restart.
// The values are saved because rounding prevents recomputing them exactly from the model.
void PushSum::state(StateFields& fields) {
  for (const WorkerId w : replica_group_.local()) {
    const std::string name = std::to_string(w.value);
    fields.number("mass." + name, member(w).mass);
    fields.floats("values." + name, replica_group_.values(w));
  }
}

void PushSum::became_idle(WorkerId worker, Instant, Outbox& out) { push_as_asked(worker, out); }

void PushSum::release(WorkerId worker, Outbox& out) {
  replica_group_.release(worker, out, member(worker).mass);
}

void PushSum::push(WorkerId worker, Outbox& out) {
  Member& m = member(worker);
  ++m.steps;
  std::vector<WorkerId> plain, encoded;
  for (const uint32_t r : graph(m.steps - 1).out[worker.value]) {
    (links_.of(worker, WorkerId{r}) ? encoded : plain).push_back(WorkerId{r});
  }
  const auto parts = static_cast<float>(plain.size() + encoded.size() + 1);
  const double mass = m.mass / parts;
  send_plain_shares(worker, plain, 1 / parts, mass, out);
  if (!encoded.empty()) send_encoded_shares(worker, encoded, mass, out);
}

// The worker subtracts what it has sent rather than computing its own share, so that the sum is
// preserved up to the last bit.
void PushSum::send_plain_shares(WorkerId worker, std::span<const WorkerId> to, float part,
                                double mass, Outbox& out) {
  const std::span<float> values = replica_group_.values(worker);
  for (const WorkerId peer : to) {
    const Pushed head{worker, peer, member(worker).steps - 1, 0, mass};
    send(head,
         with_floats(head, values.size(),
                     [&](float* share) {
                       for (size_t i = 0; i < values.size(); ++i) share[i] = part * values[i];
                     }),
         out);
  }
  const auto count = static_cast<float>(to.size());
  for (float& x : values) x -= count * (part * x);
  member(worker).mass -= count * mass;
}

void PushSum::send_encoded_shares(WorkerId worker, std::span<const WorkerId> to, double mass,
                                  Outbox& out) {
  Member& m = member(worker);
  const std::span<float> values = replica_group_.values(worker);
  const auto scale = static_cast<float>(1 / m.mass);
  model_.resize(values.size());
  for (size_t i = 0; i < values.size(); ++i) model_[i] = scale * values[i];
  for (const WorkerId peer : to) {
    LinkCopies& copies = *links_.of(worker, peer);
    Pushed head{worker, peer, m.steps - 1};
    Writer body(sizeof head + copies.bytes_for_message());
    body.put(head);
    copies.encode(model_, body);
    head.mass = mass * copies.share_sent() * copies.share_sent();
    body.patch(0, head);
    add_times(values, -static_cast<float>(head.mass), copies.mine());
    m.mass -= head.mass;
    send(head, std::move(body).take(), out);
  }
}

void PushSum::send(const Pushed& head, Bytes body, Outbox& out) {
  out.send(replica_group_.node_of(head.to), Kind::push, std::move(body));
  member(head.from).open.push_back(head);
}

void PushSum::push_as_asked(WorkerId worker, Outbox& out) {
  Member& m = member(worker);
  while (m.steps <= m.asked && !late(worker)) push(worker, out);
}

void PushSum::on_message(const Envelope& message, Instant, Outbox& out) {
  const auto [kind, head, tail] = WorkerMessage<Pushed>::of(message, replica_group_.place());
  if (kind == Kind::push) return on_push(head, tail, out);
  if (kind != Kind::done || !tail.empty()) refuse("not a message of push-sum");
  on_ack(head, out);
}

void PushSum::on_push(const Pushed& head, const Bytes& tail, Outbox& out) {
  const WorkerId worker = head.to;
  Member& m = member(worker);
  const auto next = m.next.find(head.from);
  const bool fits = std::isfinite(head.mass) && head.mass >= 0 && next != m.next.end() &&
                    next->second == head.step;
  if (!fits) refuse("an invalid share");
  add_share(head, tail);
  lateness_.add(static_cast<int32_t>(int64_t{m.steps} - 1 - head.step));
  next->second = next_step(head.from, worker, head.step + 1);
  m.asked = std::max<int64_t>(m.asked, head.step);
  if (replica_group_.waits(worker) && !late(worker)) {
    count_reason("a missing message arrived");
    release(worker, out);
  }
  const bool had_no_open_push = m.open.empty();
  if (replica_group_.is_idle(worker)) push_as_asked(worker, out);
  if (had_no_open_push && !m.open.empty()) {
    m.due = head;
  } else {
    ack(head, out);
  }
}

void PushSum::add_share(const Pushed& head, const Bytes& tail) {
  LinkCopies* copies = links_.hold(head.to, head.from, tail);
  if (copies) copies->take();
  const bool lost = replica_group_.options().sabotage == AverageSabotage::lost_shares &&
                    mix(head.from.value, head.to.value, head.step) % 10 == 0;
  if (lost) return;
  add_times(replica_group_.values(head.to), copies ? static_cast<float>(head.mass) : 1,
            copies ? copies->theirs() : floats_of(tail));
  member(head.to).mass += head.mass;
  replica_group_.others_changed(head.to);
}

void PushSum::on_ack(const Pushed& head, Outbox& out) {
  Member& m = member(head.to);
  std::erase_if(m.open, [&](const Pushed& p) { return p.to == head.from && p.step == head.step; });
  if (m.open.empty() && m.due) ack(*std::exchange(m.due, std::nullopt), out);
}

void PushSum::ack(const Pushed& head, Outbox& out) {
  out.send(replica_group_.node_of(head.from), Kind::done,
           with_floats(Pushed{head.to, head.from, head.step}, {}));
}

std::string PushSum::waits_for(WorkerId worker) const {
  const auto sender = late(worker);
  return sender ? fmt::format("worker {}", sender->value) : "nobody";
}

std::vector<PushSum::Pushed> PushSum::open() const {
  std::vector<Pushed> pushed;
  for (const Member& m : members_) pushed.insert(pushed.end(), m.open.begin(), m.open.end());
  return pushed;
}

bool PushSum::has(WorkerId worker, WorkerId from, uint32_t step) const {
  return step < member(worker).next.at(from);
}

}  // namespace hemiola
