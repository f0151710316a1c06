#include "hemiola/steps/scheduler.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <map>

#include "hemiola/steps/lease.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/human.h"

namespace hemiola::steps {
namespace {

// A micro-batch is duplicated only if the idle node is expected to need less than 1 /
// kRequiredSpeedup of the time that the original has left.
constexpr double kRequiredSpeedup = 1.25;
// A lease lasts this many round trips, unless the share is smaller.
constexpr double kRoundTripsPerLease = 20;

}  // namespace

MicroBatchScheduler::MicroBatchScheduler(uint32_t nodes, Duration time_between_assignments)
    : seconds_per_assignment_(nodes * time_between_assignments.seconds()), nodes_(nodes) {}

void MicroBatchScheduler::set_speed(NodeId node, SpeedEstimate speed) {
  nodes_[node.value].speed = speed;
  if (speed.seconds() > 0) default_seconds_ = speed.seconds();
}

// Nodes that start together also warm up together, which costs none of them much.
std::optional<std::pair<NodeId, Duration>> MicroBatchScheduler::take_long_warm_up() {
  constexpr double kLongSeconds = 5;
  const auto warm_up_of = [](const Node& node) { return node.speed.warm_up_seconds(); };
  const auto is_settled = [](const Node& node) { return node.speed.settled() > 0; };
  if (has_reported_warm_up_ || !std::ranges::all_of(nodes_, is_settled)) return std::nullopt;
  has_reported_warm_up_ = true;
  const auto [first, last] = std::ranges::minmax_element(nodes_, {}, warm_up_of);
  const double waited = warm_up_of(*last) - warm_up_of(*first);
  if (waited < std::max(kLongSeconds, warm_up_of(*first))) return std::nullopt;
  return std::pair(id_of(*last), seconds(waited));
}

std::string warm_up_advice(const std::string& node, Duration waited) {
  return fmt::format(
      "the job has waited {} for the first micro-batches of {}; it need not, if "
      "run.warm_up(compute, loader) does the same work before the training loop",
      human_seconds(waited.seconds()), node);
}

void MicroBatchScheduler::open(uint64_t step, std::vector<bool> accepted, Instant now) {
  const auto count = static_cast<uint32_t>(accepted.size());
  if (nodes_.back().next_share.second != count) plan_next_step(count);
  step_ = step;
  opened_at_ = now;
  accepted_ = std::move(accepted);
  unassigned_ = 0;
  for (Node& node : nodes_) {
    node.is_idle = node.has_had_work = false;
    node.share.clear();
    for (uint32_t index = node.next_share.first; index < node.next_share.second; ++index) {
      if (!accepted_[index]) node.share.push_back(index);
    }
    unassigned_ += static_cast<uint32_t>(node.share.size());
  }
  plan_next_step(count);
}

// The shares should end together, and a distant node begins later and is heard of later.
void MicroBatchScheduler::plan_next_step(uint32_t count) {
  const auto speed_of = [&](const Node& node) {
    return default_seconds_ > 0 ? 1 / seconds_of(node) : 1;
  };
  double speed = 0, work = count;
  for (const Node& node : nodes_) {
    speed += speed_of(node);
    work += node.delay() * speed_of(node);
  }
  const auto size_of = [&](const Node& node) {
    return std::max(work / speed - node.delay(), 0.0) * speed_of(node);
  };
  double total = 0, so_far = 0;
  for (const Node& node : nodes_) total += size_of(node);
  uint32_t first = 0;
  for (Node& node : nodes_) {
    so_far += size_of(node);
    const auto end = static_cast<uint32_t>(std::lround(count * (so_far / total)));
    node.next_share = {std::exchange(first, end), end};
  }
}

void MicroBatchScheduler::set_idle(NodeId id) {
  Node& node = nodes_[id.value];
  node.is_idle = true;
  if (std::exchange(node.task, std::nullopt)) node.may_have_old_task = true;
}

bool MicroBatchScheduler::claim(NodeId claimant, const Claim& claim, Instant now) {
  const uint64_t step = claim.step;
  const uint32_t index = claim.index;
  Node& node = nodes_[claimant.value];
  node.runs_ahead = claim.runs_ahead;
  bool may_be_unassigned = true;
  // A node may also claim a micro-batch that is not its current task, because it was assigned
  // before the membership changed.
  if (node.task && node.task->step == step && node.task->index == index) {
    const Task task = *std::exchange(node.task, std::nullopt);
    if (claim.computed > 0) measure(node, claim, now - task.assigned_at, now);
    node.is_idle = step == step_;
    node.may_have_old_task = false;
    if (task.is_lease) return true;
    may_be_unassigned = task.is_measurement;
  }
  if (step == step_ && may_be_unassigned) {
    for (Node& other : nodes_) unassigned_ -= static_cast<uint32_t>(std::erase(other.share, index));
  }
  if (step != step_ || index >= accepted_.size() || accepted_[index]) return false;
  accepted_[index] = true;
  return true;
}

void MicroBatchScheduler::measure(Node& node, const Claim& claim, Duration took, Instant now) {
  node.speed.add(claim.spent.seconds() / claim.computed, now, claim.computed);
  default_seconds_ = node.speed.seconds();
  const double round_trip = std::max((took - claim.spent).seconds(), 1e-9);
  if (node.may_have_old_task) return;
  if (node.round_trip == 0 || round_trip < node.round_trip) node.round_trip = round_trip;
}

void MicroBatchScheduler::on_report(NodeId id, uint32_t index, Instant now) {
  Node& node = nodes_[id.value];
  if (!node.runs_ahead || !node.task) return;
  Task& task = *node.task;
  if (task.finished == task.leased.size() || task.leased[task.finished] != index) return;
  ++task.finished;
  task.since = now;
}

void MicroBatchScheduler::on_lease_returned(NodeId id, uint32_t count, Instant now) {
  Node& node = nodes_[id.value];
  require_well_formed(node.task && node.task->is_revoked && count < node.task->unfinished());
  Task& task = *node.task;
  for (accepted_[task.index] = false; count > 0; --count) {
    node.share.push_front(std::exchange(task.index, task.leased.back()));
    ++unassigned_;
    task.leased.pop_back();
    accepted_[task.index] = false;
  }
  task.is_lease = task.is_revoked = false;
  if (node.runs_ahead) return;
  // When the node began the remaining micro-batch is not known. On average it is half way through.
  task.finished = task.leased.size();
  const auto finished = static_cast<double>(task.finished);
  task.since = task.since + seconds((now - task.since).seconds() * finished / (finished + 0.5));
}

MicroBatchScheduler::Decisions MicroBatchScheduler::assign(Instant now) {
  Decisions decisions;
  for (Node& node : nodes_) {
    if (!node.is_idle || unassigned_ == 0) continue;
    if (const auto until = defer_to_faster_nodes(node, 1, now)) {
      decisions.ask_again_by(*until);
    } else {
      assign_from_shares(node, now, decisions);
    }
  }
  while (unassigned_ == 0 && duplicate_one(now, decisions)) {
  }
  if (unassigned_ == 0) revoke_leases(now, decisions);
  measure_idle_nodes(now, decisions);
  return decisions;
}

Instant MicroBatchScheduler::expected_finish(const Node& node) const {
  HEMIOLA_CHECK(node.task);
  return node.task->since + seconds(node.round_trip + node.task->unfinished() * seconds_of(node));
}

// A node that is overdue by some time is expected to need that much time again. That also goes for
// one that has not reached the step yet.
Duration MicroBatchScheduler::time_left(const Node& node, Instant now) const {
  if (!node.task) return node.is_idle ? Duration{} : now - opened_at_;
  const Instant end = expected_finish(node);
  return std::max(end - now, now - end);
}

std::optional<Instant> MicroBatchScheduler::defer_to_faster_nodes(const Node& node, size_t count,
                                                                  Instant now) const {
  if (node.speed.seconds() == 0) return std::nullopt;
  const double first = node.speed.seconds() + node.delay();
  const double own = first + static_cast<double>(count - 1) * node.speed.seconds();
  double micro_batches = 0, fastest = first;
  for (const Node& other : nodes_) {
    const double its = other.speed.seconds();
    if (its == 0 || its + other.delay() >= first) continue;
    const double spare = own - other.delay() - time_left(other, now).seconds();
    micro_batches += std::max(0.0, std::floor(spare / its));
    fastest = std::min(fastest, its);
  }
  if (micro_batches < unassigned_) return std::nullopt;
  return now + seconds(fastest) + nanoseconds(1);
}

uint32_t MicroBatchScheduler::take_unassigned(Node& node) {
  HEMIOLA_CHECK(unassigned_ > 0);
  --unassigned_;
  if (!node.share.empty()) {
    const uint32_t index = node.share.front();
    node.share.pop_front();
    return index;
  }
  Node& busiest = *std::ranges::max_element(nodes_, {}, [&](const Node& other) {
    return static_cast<double>(other.share.size()) * (default_seconds_ > 0 ? seconds_of(other) : 1);
  });
  const uint32_t index = busiest.share.back();
  busiest.share.pop_back();
  return index;
}

bool MicroBatchScheduler::extends_lease(const Node& node, size_t count, Instant now) const {
  if (node.may_have_old_task || node.share.empty()) return false;
  if (node.runs_ahead) return !defer_to_faster_nodes(node, count + 1, now);
  const double longest = std::max(seconds_per_assignment_, kRoundTripsPerLease * node.round_trip);
  return static_cast<double>(count + 1) * node.speed.seconds() <= longest;
}

void MicroBatchScheduler::assign_from_shares(Node& node, Instant now, Decisions& decisions) {
  Assignment assignment{.is_lease =
                            node.runs_ahead && !node.may_have_old_task && !node.share.empty()};
  assignment.index = take_unassigned(node);
  while (extends_lease(node, assignment.leased.size() + 1, now)) {
    assignment.leased.push_back(std::exchange(assignment.index, take_unassigned(node)));
    assignment.is_lease = true;
  }
  assign_task(node, std::move(assignment), now, decisions);
}

// The duplicate is of the last open micro-batch, which is the likeliest to count.
void MicroBatchScheduler::measure_idle_nodes(Instant now, Decisions& decisions) {
  const auto is_unused = [](const Node& node) { return node.is_idle && !node.has_had_work; };
  if (std::ranges::none_of(nodes_, is_unused)) return;
  const auto last = std::find(accepted_.rbegin(), accepted_.rend(), false);
  if (last == accepted_.rend()) return;
  double speed = 0, fastest = INFINITY;
  for (const Node& node : nodes_) {
    speed += 1 / seconds_of(node);
    fastest = std::min(fastest, seconds_of(node));
  }
  const double step = std::max(static_cast<double>(accepted_.size()) / speed, fastest);
  const auto slow_nodes = static_cast<size_t>(
      std::ranges::count_if(nodes_, [&](const Node& node) { return seconds_of(node) > step; }));
  for (Node& node : nodes_) {
    if (!is_unused(node) || !node.speed.is_due(step, slow_nodes, now)) continue;
    assign_task(node, {static_cast<uint32_t>(accepted_.rend() - last - 1)}, now, decisions);
    node.task->is_measurement = true;
  }
}

MicroBatchScheduler::Node* MicroBatchScheduler::fastest_idle_node() {
  Node* fastest = nullptr;
  for (Node& node : nodes_) {
    if (node.is_idle && (!fastest || seconds_of(node) < seconds_of(*fastest))) fastest = &node;
  }
  return fastest;
}

Duration MicroBatchScheduler::time_worth_helping(const Node& helper) const {
  return seconds(kRequiredSpeedup * seconds_of(helper) + helper.delay());
}

// A lease is revoked if an idle node would clearly finish one of its micro-batches sooner. Each
// idle node justifies one revocation at a time, and the leases with the most time left are revoked
// first.
void MicroBatchScheduler::revoke_leases(Instant now, Decisions& decisions) {
  const Node* const fastest = fastest_idle_node();
  if (!fastest) return;
  const Duration needed = time_worth_helping(*fastest);
  auto helpers = std::ranges::count_if(nodes_, &Node::is_idle);
  std::vector<Node*> late;
  for (Node& node : nodes_) {
    if (!node.task || !node.task->is_lease) continue;
    if (node.task->is_revoked) {
      --helpers;
    } else if (time_left(node, now) > needed) {
      late.push_back(&node);
    } else {
      decisions.ask_again_by(expected_finish(node) + needed + nanoseconds(1));
    }
  }
  for (; helpers > 0 && !late.empty(); --helpers) {
    Node* const latest =
        std::ranges::max(late, {}, [&](Node* node) { return time_left(*node, now); });
    latest->task->is_revoked = true;
    decisions.revocations.push_back(id_of(*latest));
    std::erase(late, latest);
  }
}

bool MicroBatchScheduler::duplicate_one(Instant now, Decisions& decisions) {
  Node* const fastest = fastest_idle_node();
  if (!fastest || default_seconds_ == 0) return false;
  const Duration needed = time_worth_helping(*fastest);

  struct Forecast {
    Duration left;
    Instant late_at;
  };
  std::map<uint32_t, Forecast> forecasts;  // by micro-batch, for the best of the nodes that have it
  for (const Node& node : nodes_) {
    if (!node.task || node.task->step != step_ || accepted_[node.task->index]) continue;
    const Forecast own{time_left(node, now), expected_finish(node) + needed + nanoseconds(1)};
    Forecast& best = forecasts.try_emplace(node.task->index, own).first->second;
    best = {std::min(best.left, own.left), std::max(best.late_at, own.late_at)};
  }
  if (forecasts.empty()) return false;
  const auto latest =
      std::ranges::max_element(forecasts, {}, [](auto& o) { return o.second.left; });
  if (latest->second.left > needed)
    return assign_task(*fastest, {latest->first}, now, decisions), true;
  const auto next =
      std::ranges::min_element(forecasts, {}, [](auto& o) { return o.second.late_at; });
  decisions.ask_again = next->second.late_at;
  return false;
}

void MicroBatchScheduler::assign_task(Node& node, Assignment assignment, Instant now,
                                      Decisions& decisions) {
  node.is_idle = false;
  node.has_had_work = true;
  node.task = {step_, assignment.index, now, now, assignment.leased, 0, assignment.is_lease};
  for (const uint32_t index : assignment.leased) accepted_[index] = true;
  // The task's final micro-batch is also withheld from other nodes, so that a step cannot end
  // during a lease.
  if (assignment.is_lease) accepted_[assignment.index] = true;
  auto& upcoming = assignment.upcoming;
  for (size_t i = 0; i < node.share.size() && upcoming.size() < kUpcoming; ++i) {
    upcoming.push_back({0, node.share[i]});
  }
  for (auto [next, end] = node.next_share; next < end && upcoming.size() < kUpcoming; ++next) {
    upcoming.push_back({1, next});
  }
  decisions.assignments.emplace_back(id_of(node), std::move(assignment));
}

}  // namespace hemiola::steps
