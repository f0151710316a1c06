#include "hemiola/steps/audit.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <utility>

#include "hemiola/core/random.h"
#include "hemiola/steps/messages.h"

namespace hemiola::steps {

Audit::Audit(Jury& jury, std::map<NodeId, uint64_t> models, uint64_t step, uint32_t micro_batches,
             Outbox& out)
    : jury_(jury), models_(std::move(models)), step_(step), micro_batches_(micro_batches) {
  std::set<NodeId> all;
  for (const auto& [node, hash] : models_) all.insert(node);
  ask(all, out);
}

void Audit::ask(const std::set<NodeId>& nodes, Outbox& out) {
  awaited_ = nodes;
  ++round_;
  const uint64_t first = mix(step_, 0) % micro_batches_;
  const uint32_t offset = is_round_of_other_micro_batch() ? round_ - 1 : 0;
  const auto index = static_cast<uint32_t>((first + offset) % micro_batches_);
  const Bytes request = encode(AuditRequest{index, round_ == 1});
  for (const NodeId node : nodes) out.send(node, Kind::audit_request, request);
}

void Audit::on_answer(NodeId node, ResultDigest digest, Outbox& out) {
  require_well_formed(awaited_.erase(node) == 1);
  if (is_round_of_other_micro_batch()) {
    of_other_[node] = std::move(digest);
  } else {
    if (round_ == 1) first_hashes_[node] = digest.hash;
    if (round_ > 1 && are_far_apart(latest_.at(node), digest)) erratic_.insert(node);
    latest_[node] = std::move(digest);
  }
  if (awaited_.empty()) end_round(out);
}

// It is left out if any node's result shows nothing, so that the sketches stay in step.
void Audit::add_other_micro_batch() {
  const ResultDigests digests = std::exchange(of_other_, {});
  if (std::ranges::any_of(digests, [](const auto& of) { return of.second.sketch.empty(); })) return;
  for (const auto& [node, digest] : digests) {
    ResultDigest& all = of_others_[node];
    all.hash = mix(all.hash, digest.hash);
    all.least_norm = std::sqrt(std::pow(all.least_norm, 2) + std::pow(digest.least_norm, 2));
    all.sketch.insert(all.sketch.end(), digest.sketch.begin(), digest.sketch.end());
  }
}

bool Audit::are_far(NodeId a, NodeId b) const {
  const bool has_others = of_others_.contains(a) && of_others_.contains(b);
  return are_far_apart(latest_.at(a), latest_.at(b)) &&
         (!has_others || are_far_apart(of_others_.at(a), of_others_.at(b)));
}

// Nodes of other rounding classes say nothing about that.
bool Audit::has_random_program(NodeId node) const {
  std::set<NodeId> alike, erratic;
  for (const NodeId party : parties_) {
    if (latest_.at(party).rounding != latest_.at(node).rounding) continue;
    alike.insert(party);
    if (erratic_.contains(party)) erratic.insert(party);
  }
  return !erratic.empty() && jury_.votes_of(erratic, alike) > 1;
}

bool Audit::would_contradict(NodeId a, NodeId b) const {
  return parties_.contains(a) && parties_.contains(b) &&
         latest_.at(a).rounding == latest_.at(b).rounding && are_far(a, b) &&
         !has_random_program(a);
}

void Audit::end_round(Outbox& out) {
  if (round_ > 1 + other_rounds_) return end_repetition(out);
  add_other_micro_batch();
  if (round_ == 1) {
    parties_ = Jury::parties(latest_, std::bind_front(&Audit::are_far, this));
    if (!Jury::parties(latest_, std::bind_front(&Audit::would_contradict, this)).empty())
      other_rounds_ = std::min(kOtherMicroBatches, micro_batches_ - 1);
  }
  if (!parties_.empty()) return ask(parties_, out);
  close_without_verdict(out);
}

void Audit::end_repetition(Outbox& out) {
  const auto verdict = jury_.vote(latest_, std::bind_front(&Audit::contradict, this), erratic_);
  calm_rounds_ = verdict ? 0 : calm_rounds_ + 1;
  if (verdict && ++rounds_in_dispute_ == kRoundsToConvict) {
    was_useful_ = false;
    is_open_ =
        jury_.announce(*verdict, latest_, fmt::format("gradient in step {}", step_ + 1), out);
    if (!is_open_) jury_.end_promise(verdict->losers[0], verdict->winner, step_ + 1, out);
    return;
  }
  // A fault may come and go.
  const bool may_recur = calm_rounds_ < kRoundsToAcquit &&
                         jury_.votes_of(erratic_, parties_) == 1 &&
                         !has_random_program(*erratic_.begin());
  if (verdict || may_recur) return ask(parties_, out);
  close_without_verdict(out);
}

void Audit::close_without_verdict(Outbox& out) {
  is_open_ = false;
  const NodeId common = jury_.most_common(first_hashes_);
  const auto other = std::ranges::find_if(
      first_hashes_, [&](const auto& entry) { return entry.second != first_hashes_.at(common); });
  if (other == first_hashes_.end()) return;
  needs_equal_models_ = !Jury::parties(latest_, [this](NodeId a, NodeId b) {
                           return models_.at(a) != models_.at(b) && would_contradict(a, b);
                         }).empty();
  const auto named =
      parties_.empty() || needs_equal_models_ ? std::nullopt : warn_of_large_distances(out);
  jury_.end_promise(named.value_or(other->first), common, step_ + 1, out);
}

std::optional<NodeId> Audit::warn_of_large_distances(Outbox& out) {
  if (jury_.votes_of(erratic_, parties_) > 1) {
    was_useful_ = false;
    jury_.warn_of(*erratic_.rbegin(),
                  "a micro-batch has another gradient each time that it is computed, so the result "
                  "depends on the nodes, and they cannot check each other; to change that, draw "
                  "all random numbers from the global generators",
                  out);
    return *erratic_.rbegin();
  }
  if (!erratic_.empty()) {
    const NodeId node = *erratic_.begin();
    jury_.warn_of(
        node,
        fmt::format("{} got different gradients for the same micro-batch in step {}; unless the "
                    "script has a random generator of its own, that machine may be faulty",
                    jury_.name_of(node), step_ + 1),
        out);
    return node;
  }
  const auto guess = jury_.vote(latest_, std::bind_front(&Audit::are_far, this));
  if (!guess) return std::nullopt;
  for (const NodeId node : guess->losers) {
    jury_.warn_of(node,
                  fmt::format("the gradient of {} in step {} is far from that of {}; unless they "
                              "draw different random numbers, as for dropout on different devices, "
                              "one of them has other data or computes wrongly",
                              jury_.name_of(node), step_ + 1, jury_.name_of(guess->winner)),
                  out);
  }
  return guess->losers[0];
}

}  // namespace hemiola::steps
