#include "hemiola/average/schemes/diloco.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <utility>

#include "hemiola/unstable/kernels/vec.h"

namespace hemiola {
namespace {

// How long a round waits for a contribution, in steps of the fastest worker. A result that is five
// steps late makes the loss less than 1 % worse, whereas one that is a whole round late makes it at
// least 5 % worse.
constexpr double kGraceSteps = 5;
// The wait is computed as a share of the last round, which may itself have waited. With a share of
// 1, every round would wait longer than the one before for a worker that has stalled.
constexpr double kLargestGraceShare = 0.75;

ChunkHead head_of_chunk(const Bytes& message) { return Reader(message).get<ChunkHead>(); }

// REQUIRES: the part is not compressed.
std::span<const float> change_in(const Bytes& part) {
  return floats_of(part).subspan(sizeof(ChunkHead) / sizeof(float));
}

double total_weight_of(const std::map<uint32_t, Bytes>& parts) {
  double total = 0;
  for (const auto& [worker, part] : parts) total += head_of_chunk(part).weight;
  return total;
}

// Takes a worker's share of the compression's `error` out of its change, so that the weighted mean
// of the results is what the machine has sent. `magnitude` is the weighted mean of |change|.
//
// What the codec has omitted stays with the workers that had changed the value, so a node that
// fails does not take the changes of others with it. Only an error that exceeds the changes, such
// as that of rounding a tiny value up, is shared equally.
float taken_of(float change, float error, float magnitude) {
  const float omitted = std::clamp(error, -magnitude, magnitude);
  const float omitted_share = magnitude > 0 ? omitted / magnitude : 0;
  return change - omitted_share * std::abs(change) - (error - omitted);
}

}  // namespace

Diloco::Diloco(ReplicaGroup& replica_group)
    : Strategy(replica_group),
      codec_(make_codec(replica_group.place().nodes > 1 ? replica_group.options().codec
                                                        : CodecRule())),
      machines_(nodes(), replica_group.machine_ids()),
      owned_(machines_.owned_by(self())),
      chunks_(replica_group.chunking().count(replica_group.values())),
      momentum_(replica_group.momentum()),
      means_(chunks_) {
  const auto start = replica_group.values(replica_group.local()[0]);
  shared_.assign(start.begin(), start.end());
  scratch_.resize(chunk_of(shared_, 0).size());
  if (codec_->error_bound(scratch_.size()) > 0) {
    residual_.resize((chunks_ + owned_.stride - 1) / owned_.stride * scratch_.size());
  }
  for (const WorkerId w : replica_group.local()) members_.push_back({.id = w});
  for (uint32_t machine = 0; machine < machines_.count(); ++machine) {
    if (machine == machines_.machine_of(self())) continue;
    parts_from_other_machines_ += machines_.nodes_of(machine).size() > 1 ? 1 : members_.size();
  }
}

bool Diloco::needs_values(WorkerId worker) const {
  const Member& m = members_[worker.value - members_[0].id.value];
  return m.steps + 1 >= replica_group_.options().rule.every || (is_open_ && !m.has_contributed) ||
         !m.unapplied.empty() || m.is_outdated;
}

void Diloco::stepped(WorkerId worker, Instant now, Outbox& out) {
  Member& m = member(worker);
  ++m.steps;
  m.examples += std::max<uint64_t>(replica_group_.examples(worker), 1);
  advance(now, out);
}

void Diloco::became_idle(WorkerId, Instant now, Outbox& out) { advance(now, out); }

void Diloco::rows_changed_hands(WorkerId worker) {
  replica_group_.is_lent(worker) ? offer_updates(member(worker))
                                 : encode_unsent_parts(member(worker));
}

// The program may have changed its weights on purpose, for example to those of an earlier epoch. If
// that counted as a change in the next round, the momentum would amplify it.
void Diloco::continue_from_mean() {
  std::ranges::copy(replica_group_.values(members_[0].id), shared_.begin());
  for (Member& m : members_) m.examples = 0;
}

void Diloco::advance(Instant now, Outbox& out) {
  if (!last_opened_) last_opened_ = now;
  for (Member& m : members_) {
    replica_group_.has_all_changes(m.id) ? apply_means(m) : offer_updates(m);
  }
  const auto waits_for_round = [&](const Member& m) {
    return replica_group_.waits(m.id) && is_due(m);
  };
  if (!is_open_ && (begun_rounds_ > round_ || std::ranges::any_of(members_, waits_for_round))) {
    open_round(now, out);
  }
  for (Member& m : members_) {
    m.has_filled_rows = m.has_filled_rows || replica_group_.has_all_changes(m.id);
    if (is_open_ && !m.has_contributed && replica_group_.has_all_changes(m.id)) {
      const auto examples = static_cast<double>(std::exchange(m.examples, 0));
      contribute(m, replica_group_.options().equal_weights ? examples > 0 : examples, out);
    }
    if (replica_group_.waits(m.id) && !is_due(m))
      replica_group_.release(m.id, out, std::exchange(m.has_changed_values, false));
  }
}

// Nodes of equal speed all open a round at the same moment. To avoid a message from each node to
// every other, they tell node 0, which informs the rest.
void Diloco::announce_round(uint32_t round, Outbox& out) const {
  const Bytes body = hemiola::encode(round);
  if (self() != NodeId{0}) return out.send(NodeId{0}, Kind::begin_round, body);
  for (NodeId node{1}; node.value < nodes(); ++node.value) out.send(node, Kind::begin_round, body);
}

void Diloco::open_round(Instant now, Outbox& out) {
  is_open_ = true;
  has_mean_.assign(chunks_, false);
  missing_means_ = chunks_;
  for (Member& m : members_) m.has_contributed = m.has_filled_rows = false;
  if (begun_rounds_ == round_) {
    ++begun_rounds_;
    announce_round(round_, out);
  }
  const double share =
      std::min(kLargestGraceShare, kGraceSteps / replica_group_.options().rule.every);
  const Duration grace = seconds(share * (now - *last_opened_).seconds());
  last_opened_ = now;
  out.wake_at(StateMachineId::average, now + grace, round_ + 1);
}

// The round goes ahead without the workers that are still computing. The next means overwrite the
// last ones, so a worker that has not applied those yet can no longer do so.
void Diloco::on_timer(uint64_t tag, Instant, Outbox& out) {
  if (!is_open_ || tag != round_ + 1) return;
  for (Member& m : members_) {
    if (m.has_contributed) continue;
    m.is_outdated = m.is_outdated || !m.unapplied.empty();
    m.unapplied.clear();
    contribute(m, 0, out);
    count_reason("a worker was too late for its round");
  }
}

void Diloco::contribute(Member& m, double weight, Outbox& out) {
  m.has_contributed = true;
  m.steps = 0;
  m.weight = weight;
  m.parts.assign(chunks_, {});
  // The window is measured in compressed bytes. It is divided among the other machines, and then
  // among the owners on each.
  const size_t window_bytes = replica_group_.chunking().window * scratch_.size() * sizeof(float);
  const size_t machine_window =
      window_bytes / codec_->bytes_for(scratch_.size()) / std::max(machines_.count() - 1, 1u);
  m.next_part.resize(nodes());
  for (uint32_t i = 1; i <= nodes(); ++i) {
    const NodeId owner{(self().value + i) % nodes()};
    const size_t window = std::max<size_t>(1, machine_window / machines_.nodes_with(owner).size());
    m.next_part[owner.value] = static_cast<uint32_t>(machines_.owned_by(owner).first);
    for (size_t sent = 0; sent < window; ++sent) send_next_part(m, owner, out);
  }
  if (!replica_group_.replica(m.id).can_be_lent()) encode_unsent_parts(m);
}

void Diloco::send_next_part(Member& m, NodeId owner, Outbox& out) {
  uint32_t& chunk = m.next_part[owner.value];
  if (chunk >= chunks_) return;
  if (m.parts[chunk].empty()) m.parts[chunk] = encode_part(m, chunk);
  out.send(machines_.gatherer(self(), chunk), Kind::chunk_part, m.parts[chunk]);
  chunk += static_cast<uint32_t>(machines_.owned_by(owner).stride);
}

Bytes Diloco::encode_part(const Member& m, uint32_t chunk) {
  const std::span<const float> shared = chunk_of(shared_, chunk);
  const auto change = std::span(scratch_).first(m.weight > 0 ? shared.size() : 0);
  if (m.weight > 0) {
    std::ranges::copy(replica_group_.values(m.id, chunk), change.begin());
    vec().subtract(change.data(), shared.data(), change.size());
  }
  const ChunkHead head{kLaneOfRounds, round_, chunk, m.id.value, m.weight};
  return is_combined(self(), chunk) ? with_floats(head, change) : encode(head, change);
}

void Diloco::encode_unsent_parts(Member& m) {
  if (!is_open_ || !m.has_contributed) return;
  for (uint32_t chunk = 0; chunk < chunks_; ++chunk) {
    if (!has_sent(m, chunk) && m.parts[chunk].empty()) m.parts[chunk] = encode_part(m, chunk);
  }
}

void Diloco::apply_means(Member& m) {
  if (m.unapplied.empty() && !m.is_outdated) return;
  const bool drops_progress = replica_group_.options().sabotage == AverageSabotage::drops_progress;
  if (std::exchange(m.is_outdated, false) || drops_progress) {
    std::ranges::copy(shared_, replica_group_.values(m.id).begin());
    m.examples = 0;
    m.unapplied.clear();
  }
  for (const uint32_t chunk : std::exchange(m.unapplied, {})) {
    const std::span<float> own = replica_group_.values(m.id, chunk);
    vec().add(own.data(), take_update(m, chunk).data(), own.size());
  }
  m.has_changed_values = true;
}

// Unless the rows have been filled in this round, a device may still read the last one's updates.
void Diloco::offer_updates(Member& m) {
  const bool is_early = replica_group_.options().sabotage == AverageSabotage::writes_updates_early;
  if (!replica_group_.is_lent(m.id) || !(m.has_filled_rows || is_early)) return;
  for (const uint32_t chunk : std::exchange(m.unapplied, {})) {
    std::ranges::copy(take_update(m, chunk), replica_group_.values(m.id, chunk).begin());
    replica_group_.offer_update(m.id, chunk);
  }
}

std::span<const float> Diloco::take_update(Member& m, uint32_t chunk) {
  const std::span<float> update = outer_step(chunk);
  const Bytes part = std::exchange(m.parts[chunk], {});
  if (is_combined(self(), chunk)) {
    vec().subtract(update.data(), change_in(part).data(), change_in(part).size());
  } else if (head_of_chunk(part).weight > 0) {
    add_decoded(part, -1, update);
  }
  if (members_.size() == 1) means_[chunk] = {};
  return update;
}

void Diloco::on_message(const Envelope& message, Instant now, Outbox& out) {
  if (message.kind == Kind::begin_round) {
    const auto round = decode_or_refuse<uint32_t>(message.body);
    if (round > round_ + 1) refuse("an invalid announcement of a round");
    if (round >= begun_rounds_ && self() == NodeId{0}) announce_round(round, out);
    begun_rounds_ = std::max(begun_rounds_, round + 1);
    return advance(now, out);
  }
  Reader reader(message.body);
  const auto head = reader.get<ChunkHead>();
  const bool is_chunk = message.kind == Kind::chunk_part || message.kind == Kind::chunk_mean ||
                        message.kind == Kind::chunk_taken;
  if (!is_chunk || !reader.ok() || head.lane != kLaneOfRounds || head.chunk >= chunks_ ||
      !std::isfinite(head.weight) || head.weight < 0) {
    refuse("an invalid chunk of a round");
  }
  if (message.kind == Kind::chunk_taken) return on_taken(head, message);
  message.kind == Kind::chunk_part ? on_part(head, message, out) : on_mean(head, message, out);
  advance(now, out);
}

bool Diloco::expects_part(const ChunkHead& head, const Envelope& message) {
  if (head.worker >= replica_group_.size() ||
      replica_group_.node_of(WorkerId{head.worker}) != message.from ||
      (head.round != round_ && head.round != round_ + 1)) {
    return false;
  }
  const NodeId gatherer = machines_.gatherer(message.from, head.chunk);
  if (!is_combined(message.from, head.chunk)) return gatherer == self();
  if (machines_.owner(head.chunk) == self()) {
    return gatherer == message.from && head.worker % members_.size() == 0;
  }
  const size_t bytes = head.weight > 0 ? chunk_of(shared_, head.chunk).size_bytes() : 0;
  return gatherer == self() && message.body.size() == sizeof head + bytes;
}

size_t Diloco::parts_to_gather(uint32_t chunk) const {
  return machines_.nodes_with(self()).size() * members_.size() +
         (machines_.owner(chunk) == self() ? parts_from_other_machines_ : 0);
}

void Diloco::on_part(const ChunkHead& head, const Envelope& message, Outbox& out) {
  if (!expects_part(head, message)) refuse("an unexpected contribution to a round");
  Gathered& gathered = gathered_[{head.round, head.chunk}];
  if (!gathered.emplace(head.worker, message.body).second)
    refuse("a duplicate contribution from a worker");
  if (gathered.size() < parts_to_gather(head.chunk)) return;
  is_combined(self(), head.chunk) ? combine(head.chunk, gathered, out)
                                  : send_mean(head.chunk, gathered, out);
  gathered_.erase({head.round, head.chunk});
}

void Diloco::combine(uint32_t chunk, const Gathered& gathered, Outbox& out) {
  const double total_weight = total_weight_of(gathered);
  const size_t size = total_weight > 0 ? chunk_of(shared_, chunk).size() : 0;
  std::vector<float> mean(size), magnitude(size);
  for (const auto& [worker, part] : gathered) {
    const std::span<const float> change = change_in(part);
    if (change.empty()) continue;
    const auto share = static_cast<float>(head_of_chunk(part).weight / total_weight);
    for (size_t i = 0; i < size; ++i) {
      mean[i] += share * change[i];
      magnitude[i] += share * std::abs(change[i]);
    }
  }
  const Bytes body =
      encode({kLaneOfRounds, round_, chunk, members_[0].id.value, total_weight}, mean);
  out.send(machines_.owner(chunk), Kind::chunk_part, body);
  if (total_weight == 0) return;

  std::vector<float> error = std::move(mean);
  add_decoded(body, -1, error);
  for (const auto& [worker, part] : gathered) {
    const std::span<const float> change = change_in(part);
    if (change.empty()) continue;
    Bytes taken = with_floats(head_of_chunk(part), size, [&](float* to) {
      for (size_t i = 0; i < size; ++i) to[i] = taken_of(change[i], error[i], magnitude[i]);
    });
    // A message to this node itself could arrive after the owner's mean.
    if (const WorkerId w{worker}; replica_group_.here(w)) {
      member(w).parts[chunk] = std::move(taken);
    } else {
      out.send(replica_group_.node_of(w), Kind::chunk_taken, std::move(taken));
    }
  }
}

void Diloco::on_taken(const ChunkHead& head, const Envelope& message) {
  const WorkerId worker{head.worker};
  const bool is_expected = is_open_ && head.round == round_ && !has_mean_[head.chunk] &&
                           is_combined(self(), head.chunk) &&
                           message.from == machines_.gatherer(self(), head.chunk) &&
                           replica_group_.here(worker) && member(worker).has_contributed &&
                           member(worker).parts[head.chunk].size() == message.body.size();
  if (!is_expected) refuse("an unexpected answer to a contribution");
  member(worker).parts[head.chunk] = message.body;
}

void Diloco::send_mean(uint32_t chunk, const Gathered& gathered, Outbox& out) {
  const double total_weight = total_weight_of(gathered);
  const size_t size = chunk_of(shared_, chunk).size();
  const std::span<float> mean =
      residual_.empty()
          ? std::span(scratch_).first(size)
          : std::span(residual_).subspan(chunk / owned_.stride * scratch_.size(), size);
  if (residual_.empty()) std::ranges::fill(mean, 0.0f);
  for (const auto& [worker, part] : gathered) {
    const double weight = head_of_chunk(part).weight;
    if (weight > 0) add_decoded(part, static_cast<float>(weight / total_weight), mean);
  }
  const Bytes body = encode({kLaneOfRounds, round_, chunk, kNoWorker.value, total_weight}, mean);
  if (!residual_.empty()) add_decoded(body, -1, mean);
  machines_.pass_on_mean(self(), chunk, body, out);
  out.send(self(), Kind::chunk_mean, body);
}

void Diloco::on_mean(const ChunkHead& head, const Envelope& message, Outbox& out) {
  const auto has_sent_part = [&](const Member& m) { return has_sent(m, head.chunk); };
  if (!is_open_ || head.round != round_ || message.from != machines_.parent(self(), head.chunk) ||
      has_mean_[head.chunk] || !std::ranges::all_of(members_, has_sent_part)) {
    refuse("an unexpected mean");
  }
  const std::span<float> momentum = chunk_of(momentum_, head.chunk);
  const auto momentum_factor = static_cast<float>(replica_group_.options().outer_momentum);
  for (float& value : momentum) value *= momentum_factor;
  add_decoded(message.body, 1, momentum);
  means_[head.chunk] = message.body;
  const NodeId owner = machines_.owner(head.chunk);
  if (owner != self()) machines_.pass_on_mean(self(), head.chunk, message.body, out);
  const std::span<float> shared = chunk_of(shared_, head.chunk);
  vec().add(shared.data(), outer_step(head.chunk).data(), shared.size());

  has_mean_[head.chunk] = true;
  for (Member& m : members_) {
    m.unapplied.push_back(head.chunk);
    send_next_part(m, owner, out);
  }
  if (--missing_means_ > 0) return;
  is_open_ = false;
  ++round_;
  count_reason("the fastest worker had taken its steps");
}

std::span<float> Diloco::outer_step(uint32_t chunk) {
  const auto rate = static_cast<float>(replica_group_.options().outer_rate);
  const auto momentum_factor = static_cast<float>(replica_group_.options().outer_momentum);
  const std::span<const float> momentum = chunk_of(momentum_, chunk);
  const std::span<float> step = std::span(scratch_).first(momentum.size());
  for (size_t i = 0; i < step.size(); ++i) step[i] = rate * momentum_factor * momentum[i];
  add_decoded(means_[chunk], rate, step);
  return step;
}

Bytes Diloco::encode(const ChunkHead& head, std::span<const float> values) {
  Writer message(sizeof head + (values.empty() ? 0 : codec_->bytes_for(values.size())));
  message.put(head);
  Random random(mix(mix(replica_group_.options().seed, head.worker), head.round, head.chunk));
  if (!values.empty()) encode_to(message, *codec_, values, random);
  return std::move(message).take();
}

void Diloco::add_decoded(const Bytes& message, float factor, std::span<float> sum) const {
  const DecodeError refusal =
      codec_->decode_add(message.span().subspan(sizeof(ChunkHead)), factor, sum);
  if (!refusal.empty()) refuse(refusal);
}

void Diloco::state(StateFields& fields) {
  uint64_t round = round_;
  fields.number("round", round);
  begun_rounds_ = round_ = static_cast<uint32_t>(round);
  for (Member& m : members_) {
    fields.number(fmt::format("steps.{}", m.id.value), m.steps);
    fields.number(fmt::format("examples.{}", m.id.value), m.examples);
  }
  fields.floats("reference", std::span(shared_));
  fields.floats("momentum", momentum_);
  if (!residual_.empty()) residual_state(fields);
}

// A node that resumes among other machines may own other chunks. It then starts without a residual,
// as it does after a change of the membership.
void Diloco::residual_state(StateFields& fields) {
  MachineMap::Pieces saved = owned_;
  if (fields.lacks_number("owned.first")) {
    saved = MachineMap(nodes()).owned_by(self());  // version 0.5 ignored machines
  } else {
    fields.number("owned.first", saved.first);
    fields.number("owned.stride", saved.stride);
  }
  if (saved == owned_) fields.floats("residual", std::span(residual_));
}

}  // namespace hemiola
