#include "hemiola/steps/arrival_barrier.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "hemiola/core/random.h"

namespace hemiola::steps {
namespace {

constexpr const char* kUnregisteredState =
    "after {} steps the model of {} differs from that of {}, which the job prefers, so this run is "
    "not bitwise reproducible; look for a value that each node keeps for itself, such as a counter "
    "of steps or a sum of losses (use the step's number and loss, or state())";

std::string position_text(const Arrival& arrival) {
  const std::string what = arrival.is_step()
                               ? fmt::format("a step of {} micro-batches", arrival.micro_batches)
                               : "a collective operation";
  return fmt::format("{} after {} steps and {} collective operations{}", what, arrival.steps_done,
                     arrival.operations_done,
                     arrival.loop.empty() ? "" : ", in a loop of " + arrival.loop);
}

// A loop that the program has left stays open until a garbage collector destroys it, which need not
// happen at the same position on all nodes.
bool arrivals_match(const Arrival& a, const Arrival& b) {
  return a.operations_done == b.operations_done && a.steps_done == b.steps_done &&
         a.micro_batches == b.micro_batches &&
         (a.loop == b.loop || a.loop.empty() || b.loop.empty());
}

uint64_t hash_of_state(const ResultDigest& model, const RestOfState& rest) {
  return mix(model.hash, rest.hash);
}

}  // namespace

void ArrivalBarrier::open_step(uint64_t step) {
  std::erase_if(late_, [step](const auto& entry) { return entry.second <= step; });
}

bool ArrivalBarrier::have_all_arrived_but(const std::set<NodeId>& nodes) const {
  const auto is_absent = [this](NodeId node) { return !arrived_.contains(node) && !is_late(node); };
  const auto absent = static_cast<size_t>(std::ranges::count_if(nodes, is_absent));
  return absent > 0 && arrived_.size() + absent == awaited();
}

std::optional<ArrivalBarrier::Mismatch> ArrivalBarrier::on_arrival(NodeId node,
                                                                   const Arrival& arrival,
                                                                   bool has_work) {
  if (position_ && !arrivals_match(arrival, *position_)) {
    return Mismatch{std::max(node, most_senior_),
                    fmt::format("{} has reached {}, but {} has reached {}; all nodes "
                                "must run the same program with the same data and batch sizes, "
                                "and must not count steps themselves, as enumerate() does, "
                                "because a node that joins skips some",
                                jury_.name_of(node), position_text(arrival),
                                jury_.name_of(most_senior_), position_text(*position_))};
  }
  if (!arrival.is_step()) late_.clear();
  if (!position_) answer_.has_late_members = has_late_members();
  if (is_late(node) && has_compared_) {
    const uint64_t hash = hash_of_state(arrival.model.value_or(ResultDigest{}), arrival.rest);
    const auto is_equal = [hash](const auto& entry) { return entry.second == hash; };
    if (!has_work || std::ranges::none_of(hashes_, is_equal)) {
      late_[node] = arrival.steps_done + 1;
      return {};
    }
    hashes_[node] = hash;
  }
  late_.erase(node);
  if (!position_ || node < most_senior_) {
    position_ = arrival;
    most_senior_ = node;
  }
  if (arrival.model) {
    models_[node] = *arrival.model;
    rests_[node] = arrival.rest;
    if (arrival.registered_state != 0) registered_states_.insert(arrival.registered_state);
  }
  repair_ = std::max(repair_, arrival.repair);
  can_afford_repair_ = can_afford_repair_ && arrival.can_afford_repair;
  jury_.note_promise(arrival.promises_equal_bits);
  wants_pause_ = wants_pause_ || arrival.wants_pause;
  arrived_.insert(node);
  waiting_.push_back(node);
  return {};
}

void ArrivalBarrier::on_state_received(NodeId node, Instant now) {
  need_state_.erase(node);
  if (need_state_.empty() && std::exchange(donor_, std::nullopt))
    answer_.time_of_transfers = answer_.time_of_transfers + (now - transfer_began_);
}

void ArrivalBarrier::request_transfer(NodeId donor, Instant now, Outbox& out) {
  donor_ = donor;
  transfer_began_ = now;
  out.send(donor, Kind::save_state,
           encode(StateOffer{{need_state_.begin(), need_state_.end()}, donor}));
}

std::optional<NodeId> ArrivalBarrier::compare_models(Outbox& out) {
  if (models_.empty()) return std::nullopt;
  answer_.states_differ = registered_states_.size() > 1 && models_.size() == jury_.nodes();
  for (const auto& [node, model] : models_) hashes_[node] = hash_of_state(model, rests_.at(node));
  // Before the first step, models differ simply because their initial values were random. The
  // first node then wins, because it may be the only one that has loaded pretrained weights.
  const uint64_t steps = position_->steps_done;
  const auto verdict = jury_.vote(models_, [&](NodeId a, NodeId b) {
    return steps > 0 && rests_.at(a).is_like(rests_.at(b)) &&
           are_far_apart(models_.at(a), models_.at(b));
  });
  has_verdict_ =
      verdict && jury_.announce(*verdict, models_, fmt::format("model after {} steps", steps), out);
  if (has_verdict_) return std::nullopt;

  const bool insists = position_->is_step() && std::exchange(insists_on_repair_, false);
  const NodeId donor = verdict      ? verdict->winner
                       : steps == 0 ? models_.begin()->first
                                    : jury_.most_common(hashes_);
  for (const auto& [node, model] : models_) {
    if (hashes_.at(node) == hashes_.at(donor)) continue;
    const bool is_rounding = steps > 0 && rests_.at(node).is_like(rests_.at(donor)) &&
                             differ_only_by_drift(model, models_.at(donor));
    if (steps > 0 && !is_rounding) {
      jury_.warn_of(
          node, fmt::format(kUnregisteredState, steps, jury_.name_of(node), jury_.name_of(donor)),
          out);
    }
    if (steps > 0) jury_.end_promise(node, donor, steps, out);
    const bool is_wanted =
        repair_ == Repair::of_all || (repair_ == Repair::of_leader && node == kLeader);
    if (!is_wanted || (is_rounding && !can_afford_repair_ && !insists)) continue;
    need_state_.insert(node);
    hashes_[node] = hashes_.at(donor);
  }
  return need_state_.empty() ? std::nullopt : std::optional(donor);
}

std::vector<NodeId> ArrivalBarrier::take_released(Instant now, Outbox& out) {
  if (waiting_.empty()) return {};
  if (!need_state_.empty() && !donor_) {
    const auto donor = std::ranges::find(waiting_, earlier_donor_.value_or(waiting_.front()));
    if (donor != waiting_.end()) request_transfer(*donor, now, out);
  }
  const bool all_have_arrived = arrived_.size() == awaited();
  if (all_have_arrived && !donor_ && !std::exchange(has_compared_, true)) {
    if (const auto donor = compare_models(out)) request_transfer(*donor, now, out);
  }
  if (has_verdict_) return {};

  std::vector<NodeId> released;
  std::erase_if(waiting_, [&](NodeId node) {
    const bool may_proceed_alone =
        position_->is_step() && !models_.contains(node) && node != donor_;
    if (!may_proceed_alone && !(all_have_arrived && !donor_)) return false;
    released.push_back(node);
    return true;
  });
  released_ += released.size();
  return released;
}

void ArrivalBarrier::end() {
  position_.reset();
  released_ = 0;
  arrived_.clear();
  models_.clear();
  hashes_.clear();
  registered_states_.clear();
  repair_ = Repair::none;
  can_afford_repair_ = true;
  answer_ = {};
  has_compared_ = wants_pause_ = false;
}

}  // namespace hemiola::steps
