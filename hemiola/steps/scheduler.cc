#include "hemiola/steps/scheduler.h"

#include <algorithm>
#include <cmath>
#include <map>

namespace hemiola::steps {
namespace {

// A duplicate must promise to take at most 1 / kClearlyFaster of the time that is left.
constexpr double kClearlyFaster = 1.25;
// The weight of a new measurement in a node's estimate.
constexpr double kSmoothing = 0.3;
// A stall counts as at most this many times the estimate, so that the estimate soon recovers.
constexpr double kLongestMeasurement = 3;
// A node that was too slow for a whole step is not measured, so its estimate shrinks by this factor
// until it gets another chance.
constexpr double kDecayWhileUnmeasured = 0.8;
constexpr size_t kUpcoming = 8;

}  // namespace

MicroBatchScheduler::MicroBatchScheduler(uint32_t nodes) : nodes_(nodes) {}

void MicroBatchScheduler::open(uint64_t step, std::vector<bool> accepted) {
  const auto count = static_cast<uint32_t>(accepted.size());
  if (nodes_.back().next_share.second != count) plan_next_step(count);
  step_ = step;
  accepted_ = std::move(accepted);
  unassigned_ = 0;
  for (Node& node : nodes_) {
    node.is_idle = false;
    if (!std::exchange(node.has_had_work, false)) node.seconds *= kDecayWhileUnmeasured;
    node.share.clear();
    for (uint32_t index = node.next_share.first; index < node.next_share.second; ++index) {
      if (!accepted_[index]) node.share.push_back(index);
    }
    unassigned_ += static_cast<uint32_t>(node.share.size());
  }
  plan_next_step(count);
}

void MicroBatchScheduler::plan_next_step(uint32_t count) {
  const auto speed_of = [&](const Node& node) { return typical_ > 0 ? 1 / seconds_of(node) : 1; };
  double total = 0, so_far = 0;
  for (const Node& node : nodes_) total += speed_of(node);
  uint32_t first = 0;
  for (Node& node : nodes_) {
    so_far += speed_of(node);
    const auto end = static_cast<uint32_t>(std::lround(count * (so_far / total)));
    node.next_share = {std::exchange(first, end), end};
  }
}

void MicroBatchScheduler::set_idle(NodeId node) {
  nodes_[node.value].is_idle = true;
  nodes_[node.value].task.reset();
}

void MicroBatchScheduler::measure(Node& node, double seconds) {
  seconds = std::max(seconds, 1e-9);
  if (node.seconds == 0) node.seconds = seconds;
  node.seconds +=
      kSmoothing * (std::min(seconds, kLongestMeasurement * node.seconds) - node.seconds);
  typical_ = node.seconds;
}

bool MicroBatchScheduler::claim(NodeId claimant, uint64_t step, uint32_t index, Instant now) {
  Node& node = nodes_[claimant.value];
  // A node may also bring a micro-batch that it was given before the membership changed.
  if (node.task && node.task->step == step && node.task->index == index) {
    measure(node, (now - node.task->since).seconds());
    node.task.reset();
    node.is_idle = step == step_;
  } else if (step == step_) {
    for (Node& other : nodes_) unassigned_ -= static_cast<uint32_t>(std::erase(other.share, index));
  }
  if (step != step_ || index >= accepted_.size() || accepted_[index]) return false;
  accepted_[index] = true;
  return true;
}

MicroBatchScheduler::Decisions MicroBatchScheduler::assign(Instant now) {
  Decisions decisions;
  for (Node& node : nodes_) {
    if (!node.is_idle || unassigned_ == 0) continue;
    if (const auto until = others_are_sooner(node, now)) {
      decisions.ask_again = std::min(*until, decisions.ask_again.value_or(*until));
    } else {
      give(node, take_unassigned(node), now, decisions);
    }
  }
  while (unassigned_ == 0 && duplicate_one(now, decisions)) {
  }
  return decisions;
}

// A node that is overdue is expected to need as long again as it is overdue.
Duration MicroBatchScheduler::time_left(const Node& node, Instant now) const {
  if (!node.task) return {};
  const Instant due = node.task->since + seconds(seconds_of(node));
  return std::max(due - now, now - due);
}

std::optional<Instant> MicroBatchScheduler::others_are_sooner(const Node& node, Instant now) const {
  if (node.seconds == 0) return std::nullopt;
  double micro_batches = 0, fastest = node.seconds;
  for (const Node& other : nodes_) {
    const bool takes_part = other.is_idle || (other.task && other.task->step == step_);
    if (!takes_part || other.seconds == 0 || other.seconds >= node.seconds) continue;
    const double spare = node.seconds - time_left(other, now).seconds();
    micro_batches += std::max(0.0, std::floor(spare / other.seconds));
    fastest = std::min(fastest, other.seconds);
  }
  if (micro_batches < unassigned_) return std::nullopt;
  return now + seconds(fastest) + nanoseconds(1);
}

uint32_t MicroBatchScheduler::take_unassigned(Node& node) {
  --unassigned_;
  if (!node.share.empty()) {
    const uint32_t index = node.share.front();
    node.share.pop_front();
    return index;
  }
  Node& busiest = *std::ranges::max_element(nodes_, {}, [&](const Node& other) {
    return static_cast<double>(other.share.size()) * (typical_ > 0 ? seconds_of(other) : 1);
  });
  const uint32_t index = busiest.share.back();
  busiest.share.pop_back();
  return index;
}

bool MicroBatchScheduler::duplicate_one(Instant now, Decisions& decisions) {
  Node* fastest = nullptr;
  for (Node& node : nodes_) {
    if (node.is_idle && (!fastest || seconds_of(node) < seconds_of(*fastest))) fastest = &node;
  }
  if (!fastest || typical_ == 0) return false;
  const Duration needed = seconds(kClearlyFaster * seconds_of(*fastest));

  struct Outlook {
    Duration left;
    Instant late_at;
  };
  std::map<uint32_t, Outlook> outlooks;  // by micro-batch, for the best of the nodes that have it
  for (const Node& node : nodes_) {
    if (!node.task || node.task->step != step_ || accepted_[node.task->index]) continue;
    const Instant due = node.task->since + seconds(seconds_of(node));
    const Outlook own{time_left(node, now), due + needed + nanoseconds(1)};
    Outlook& best = outlooks.try_emplace(node.task->index, own).first->second;
    best = {std::min(best.left, own.left), std::max(best.late_at, own.late_at)};
  }
  if (outlooks.empty()) return false;
  const auto latest = std::ranges::max_element(outlooks, {}, [](auto& o) { return o.second.left; });
  if (latest->second.left > needed) return give(*fastest, latest->first, now, decisions), true;
  const auto next =
      std::ranges::min_element(outlooks, {}, [](auto& o) { return o.second.late_at; });
  decisions.ask_again = next->second.late_at;
  return false;
}

void MicroBatchScheduler::give(Node& node, uint32_t index, Instant now, Decisions& decisions) {
  node.is_idle = false;
  node.has_had_work = true;
  node.task = {step_, index, now};
  Assignment assignment{index, {}};
  auto& upcoming = assignment.upcoming;
  for (size_t i = 0; i < node.share.size() && upcoming.size() < kUpcoming; ++i) {
    upcoming.push_back({0, node.share[i]});
  }
  for (auto [next, end] = node.next_share; next < end && upcoming.size() < kUpcoming; ++next) {
    upcoming.push_back({1, next});
  }
  const NodeId id{static_cast<uint32_t>(&node - nodes_.data())};
  decisions.assignments.emplace_back(id, std::move(assignment));
}

}  // namespace hemiola::steps
