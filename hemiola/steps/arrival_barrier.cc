#include "hemiola/steps/arrival_barrier.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "hemiola/core/random.h"

namespace hemiola::steps {
namespace {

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

}  // namespace

std::optional<ArrivalBarrier::Mismatch> ArrivalBarrier::on_arrival(NodeId node,
                                                                   const Arrival& arrival) {
  if (position_ && !arrivals_match(arrival, *position_)) {
    return Mismatch{std::max(node, most_senior_),
                    fmt::format("{} has reached {}, but {} has reached {}; all nodes "
                                "must run the same program with the same data and batch sizes, "
                                "and must not count steps themselves, as enumerate() does, "
                                "because a node that joins skips some",
                                jury_.name_of(node), position_text(arrival),
                                jury_.name_of(most_senior_), position_text(*position_))};
  }
  if (!position_ || node < most_senior_) {
    position_ = arrival;
    most_senior_ = node;
  }
  if (arrival.model) {
    models_[node] = *arrival.model;
    hashes_of_rest_[node] = arrival.hash_of_rest;
  }
  repair_ = std::max(repair_, arrival.repair);
  wants_pause_ = wants_pause_ || arrival.wants_pause;
  waiting_.push_back(node);
  return {};
}

void ArrivalBarrier::on_state_received(NodeId node) {
  need_state_.erase(node);
  if (need_state_.empty()) donor_.reset();
}

void ArrivalBarrier::request_transfer(NodeId donor, Outbox& out) {
  donor_ = donor;
  out.send(donor, Kind::send_state,
           encode(SendState{++transfers_, {need_state_.begin(), need_state_.end()}}));
}

uint64_t ArrivalBarrier::hash_of(NodeId node) const {
  return mix(models_.at(node).hash, hashes_of_rest_.at(node));
}

// A tie goes to the node with the lowest rank. Before the first step that node always wins, because
// it may be the only one that has loaded pretrained weights.
NodeId ArrivalBarrier::elect_model() const {
  if (position_->steps_done == 0) return models_.begin()->first;
  std::set<NodeId> all;
  std::map<uint64_t, std::set<NodeId>> holders;
  for (const auto& [node, model] : models_) all.insert(node), holders[hash_of(node)].insert(node);
  return std::ranges::max(all, {},
                          [&](NodeId node) { return jury_.votes_of(holders[hash_of(node)], all); });
}

void ArrivalBarrier::compare_models(Outbox& out) {
  const auto is_like_first = [&](const auto& entry) {
    return hash_of(entry.first) == hash_of(models_.begin()->first);
  };
  if (std::ranges::all_of(models_, is_like_first)) return;
  const uint64_t steps = position_->steps_done;
  const auto verdict = jury_.vote(models_, [&](NodeId a, NodeId b) {
    const ResultDigest &of_a = models_.at(a), &of_b = models_.at(b);
    // Before the first step, models differ simply because their initial values were random.
    return steps > 0 && of_a.hash != of_b.hash && hashes_of_rest_.at(a) == hashes_of_rest_.at(b) &&
           (are_proven_alike(of_a, of_b) || are_far_apart(of_a, of_b));
  });
  has_verdict_ =
      verdict && jury_.announce(*verdict, models_, fmt::format("model after {} steps", steps), out);
  if (has_verdict_) return;

  const NodeId donor = verdict ? verdict->winner : elect_model();
  std::set<NodeId> others;
  for (const auto& [node, model] : models_) {
    if (hash_of(node) != hash_of(donor)) others.insert(node);
  }
  if (steps > 0 && !verdict && !std::exchange(has_warned_of_drift_, true)) {
    out.log(Level::warning,
            fmt::format("after {} steps the model of {} differs from that of {}, which the job "
                        "prefers, so this run is not bitwise reproducible; either the script has "
                        "unregistered state, such as its own counter of steps or sum of losses "
                        "(use the step's number and loss, or state()), or the machines' "
                        "processors or libraries round differently",
                        steps, jury_.name_of(*others.begin()), jury_.name_of(donor)));
  }
  if (repair_ == Repair::of_leader) std::erase_if(others, [](NodeId n) { return n != kLeader; });
  if (repair_ == Repair::none || others.empty()) return;
  need_state_ = std::move(others);
  request_transfer(donor, out);
}

std::vector<NodeId> ArrivalBarrier::take_released(Outbox& out) {
  if (waiting_.empty()) return {};
  if (!need_state_.empty() && !donor_) request_transfer(waiting_.front(), out);
  const bool all_have_arrived = released_ + waiting_.size() == jury_.nodes();
  if (all_have_arrived && !donor_ && !std::exchange(has_compared_, true)) compare_models(out);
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
  models_.clear();
  repair_ = Repair::none;
  has_compared_ = wants_pause_ = false;
}

}  // namespace hemiola::steps
