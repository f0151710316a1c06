#include "hemiola/average/schemes/mean_rounds.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "hemiola/unstable/kernels/vec.h"

namespace hemiola {

namespace {

std::unique_ptr<const Codec> codec_of(const ReplicaGroup& replica_group) {
  const CodecRule& rule = replica_group.options().codec;
  const bool has_codec = rule != CodecRule::Kind::none;
  return has_codec && replica_group.place().nodes > 1 ? make_codec(rule) : nullptr;
}

}  // namespace

MeanRounds::MeanRounds(ReplicaGroup& replica_group)
    : Strategy(replica_group),
      codec_(codec_of(replica_group)),
      reduction_(replica_group.place(), kLaneOfRounds, replica_group.values(), codec_.get(),
                 replica_group.options().seed, replica_group.chunking().values),
      steps_(replica_group.local().size()) {
  const bool outer = replica_group.options().rule.kind == AverageRule::Kind::outer;
  if (outer) momentum_ = replica_group.momentum();
  if (outer || codec_) {
    const auto start = replica_group.values(replica_group.local()[0]);
    reference_.assign(start.begin(), start.end());
  }
  if (replica_group.local().size() > 1 || !reference_.empty()) sum_.resize(replica_group.values());
}

bool MeanRounds::needs_values(WorkerId worker) const {
  return steps_[worker.value - replica_group_.local()[0].value] + 1 >=
         replica_group_.options().rule.every;
}

void MeanRounds::stepped(WorkerId worker, Instant, Outbox& out) {
  if (++steps(worker) < replica_group_.options().rule.every) {
    replica_group_.release(worker, out);
    return;
  }
  waiting_workers_.push_back(worker);
  try_round(out);
}

void MeanRounds::became_idle(WorkerId, Instant, Outbox& out) { try_round(out); }

void MeanRounds::on_message(const Envelope& message, Instant, Outbox& out) {
  Reader reader(message.body);
  const uint32_t lane = reader.get<ChunkHead>().lane;
  if (!reader.ok()) refuse("an invalid chunk of a mean");
  if (lane != kLaneOfRounds) refuse("a chunk of an unknown mean");
  if (reduction_.on_message(message, out)) end_round(out);
  try_round(out);
}

// A node joins a round when none of its workers is computing, provided that one of them waits for
// the round or another node has begun it.
void MeanRounds::try_round(Outbox& out) {
  if (reduction_.busy()) return;
  size_t idle = 0;
  for (const WorkerId w : replica_group_.local()) idle += replica_group_.is_idle(w);
  if (waiting_workers_.size() + idle < replica_group_.local().size()) return;
  if (waiting_workers_.empty() && !reduction_.begun_by_others()) return;

  std::vector<WorkerId> parts = waiting_workers_;
  for (const WorkerId w : replica_group_.local()) {
    if (replica_group_.is_idle(w) && (steps(w) > 0 || replica_group_.options().idle_workers_count))
      parts.push_back(w);
  }
  std::sort(parts.begin(), parts.end());
  gather(parts);
  if (reduction_.begin(part_, static_cast<double>(parts.size()), out)) end_round(out);
}

void MeanRounds::gather(std::span<const WorkerId> parts) {
  if (sum_.empty()) {
    part_ = replica_group_.values(replica_group_.local()[0]);
    return;
  }
  part_ = sum_;
  if (!reference_.empty()) std::fill(sum_.begin(), sum_.end(), 0.0f);
  for (size_t i = 0; i < parts.size(); ++i) {
    const auto values = replica_group_.values(parts[i]);
    const bool first = i == 0 && reference_.empty();
    (first ? vec().copy : vec().add)(sum_.data(), values.data(), values.size());
    if (!reference_.empty()) vec().subtract(sum_.data(), reference_.data(), values.size());
  }
}

void MeanRounds::end_round(Outbox& out) {
  if (!reference_.empty()) apply_outer_optimizer(part_);
  for (const WorkerId w : replica_group_.local()) {
    steps(w) = 0;
    const auto values = replica_group_.values(w);
    if (values.data() != part_.data()) vec().copy(values.data(), part_.data(), part_.size());
  }
  count_reason(reduction_.weight() == replica_group_.size() ? "all were ready"
                                                            : "all that had work left were ready");
  const std::vector<WorkerId> due = std::exchange(waiting_workers_, {});
  for (const WorkerId w : due) replica_group_.release(w, out);
}

void MeanRounds::apply_outer_optimizer(std::span<float> change) {
  const auto rate = static_cast<float>(replica_group_.options().outer_rate);
  const auto momentum_factor = static_cast<float>(replica_group_.options().outer_momentum);
  for (size_t i = 0; i < change.size(); ++i) {
    if (momentum_.empty()) {
      reference_[i] += change[i];
    } else {
      momentum_[i] = momentum_factor * momentum_[i] + change[i];
      reference_[i] += rate * (change[i] + momentum_factor * momentum_[i]);
    }
    change[i] = reference_[i];
  }
}

void MeanRounds::prepare_handover() {
  std::vector<float> residual(replica_group_.values());
  if (!reduction_.drain_residual(residual)) return;
  const float share = 1.0f / static_cast<float>(replica_group_.local().size());
  for (const WorkerId w : replica_group_.local()) {
    const auto values = replica_group_.values(w);
    for (size_t i = 0; i < residual.size(); ++i) values[i] += share * residual[i];
  }
}

void MeanRounds::state(StateFields& fields) {
  reduction_.state(fields);
  for (const WorkerId w : replica_group_.local()) {
    uint64_t done = steps(w);
    fields.number(fmt::format("steps.{}", w.value), done);
    steps(w) = static_cast<uint32_t>(done);
  }
  if (!reference_.empty()) fields.floats("reference", std::span(reference_));
  if (!momentum_.empty()) fields.floats("momentum", momentum_);
}

std::string MeanRounds::waits_for(WorkerId) const {
  if (const auto node = reduction_.waits_for()) return fmt::format("node {}", node->value);
  for (const WorkerId w : replica_group_.local()) {
    if (!replica_group_.waits(w) && !replica_group_.is_idle(w))
      return fmt::format("worker {}", w.value);
  }
  return "nobody";
}

}  // namespace hemiola
