#include "hemiola/steps/meeting.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <utility>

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

Meeting::Meeting(std::vector<NodeId> names) : names_(std::move(names)), hashes_(names_.size()) {}

std::optional<Meeting::Mismatch> Meeting::on_arrival(NodeId node, const Arrival& arrival) {
  if (position_ && !arrivals_match(arrival, *position_)) {
    return Mismatch{std::max(node, most_senior_),
                    fmt::format("node {} has reached {}, but node {} has reached {}; all nodes "
                                "must run the same program with the same data and batch sizes, "
                                "and must not count steps themselves, as enumerate() does, "
                                "because a node that joins skips some",
                                names_[node.value].value, position_text(arrival),
                                names_[most_senior_.value].value, position_text(*position_))};
  }
  if (!position_ || node < most_senior_) {
    position_ = arrival;
    most_senior_ = node;
  }
  hashes_[node.value] = arrival.model_hash;
  wants_pause_ = wants_pause_ || arrival.wants_pause;
  waiting_.push_back(node);
  return {};
}

void Meeting::on_state_received(NodeId node) {
  need_state_.erase(node);
  if (need_state_.empty()) donor_.reset();
}

void Meeting::request_transfer(NodeId donor, Outbox& out) {
  donor_ = donor;
  out.send(donor, Kind::send_state,
           encode(SendState{++transfers_, {need_state_.begin(), need_state_.end()}}));
}

// The model that most nodes have wins, and a tie goes to the node with the lowest rank. Before the
// first step that node always wins, because it may be the only one that has loaded pretrained
// weights.
std::optional<NodeId> Meeting::elect_model() const {
  std::vector<NodeId> candidates;
  std::map<uint64_t, size_t> votes;
  for (NodeId node{0}; node.value < hashes_.size(); ++node.value) {
    const auto& hash = hashes_[node.value];
    if (!hash) continue;
    candidates.push_back(node);
    ++votes[*hash];
  }
  if (candidates.empty()) return std::nullopt;
  if (position_->steps_done == 0) return candidates.front();
  return std::ranges::max(candidates, {}, [&](NodeId node) { return votes[*hashes_[node.value]]; });
}

void Meeting::compare_models(Outbox& out) {
  const std::optional<NodeId> donor = elect_model();
  if (!donor) return;
  for (NodeId node{0}; node.value < hashes_.size(); ++node.value) {
    if (hashes_[node.value] && hashes_[node.value] != hashes_[donor->value])
      need_state_.insert(node);
  }
  if (need_state_.empty()) return;
  // Before the first step, models differ simply because their initial values were random.
  if (position_->steps_done > 0 && !std::exchange(has_warned_of_drift_, true)) {
    out.log(Level::warning,
            fmt::format("after {} steps the model of node {} differs from that of node {} and is "
                        "replaced by it, so this run is not bitwise reproducible; either the "
                        "script has unregistered state, such as its own counter of steps or "
                        "micro-batches (use the step's number, or state()), or the machines' "
                        "processors or libraries round differently",
                        position_->steps_done, names_[need_state_.begin()->value].value,
                        names_[donor->value].value));
  }
  request_transfer(*donor, out);
}

std::vector<NodeId> Meeting::take_released(Outbox& out) {
  if (waiting_.empty()) return {};
  if (!need_state_.empty() && !donor_) request_transfer(waiting_.front(), out);
  const bool all_have_arrived = released_ + waiting_.size() == names_.size();
  if (all_have_arrived && !donor_ && !std::exchange(has_compared_, true)) compare_models(out);

  std::vector<NodeId> released;
  std::erase_if(waiting_, [&](NodeId node) {
    const bool may_proceed_alone = position_->is_step() && !hashes_[node.value] && node != donor_;
    if (!may_proceed_alone && !(all_have_arrived && !donor_)) return false;
    released.push_back(node);
    return true;
  });
  released_ += released.size();
  return released;
}

void Meeting::end() {
  position_.reset();
  released_ = 0;
  has_compared_ = wants_pause_ = false;
}

}  // namespace hemiola::steps
