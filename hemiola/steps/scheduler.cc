#include "hemiola/steps/scheduler.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <ranges>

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

void MicroBatchScheduler::set_most_at_once(NodeId node, uint32_t most) {
  require_well_formed(most > 0 && most <= kMostAtOnce);
  nodes_[node.value].most_at_once = most;
}

double MicroBatchScheduler::seconds_of(const Node& node, size_t count) const {
  const auto micro_batches = static_cast<uint32_t>(count);
  const uint32_t calls = (micro_batches + node.most_at_once - 1) / node.most_at_once;
  return node.speed.cost_of({micro_batches, calls}) *
         (node.speed.seconds() > 0 ? node.speed.seconds() : default_seconds_);
}

double MicroBatchScheduler::seconds_each(const Node& node) const {
  const auto [first, end] = node.next_share;
  const uint32_t at_once = std::clamp(end - first, 1u, node.most_at_once);
  return seconds_of(node, at_once) / at_once;
}

double MicroBatchScheduler::seconds_each(NodeId node) const {
  return speed_of(node).seconds() > 0 ? seconds_each(nodes_[node.value]) : 0;
}

double MicroBatchScheduler::micro_batches_within(const Node& node, double time) const {
  const double call = seconds_of(node, node.most_at_once);
  const double calls = std::max(0.0, std::floor(time / call));
  const auto fewer = std::views::iota(1u, node.most_at_once);
  const auto fits = [&](uint32_t count) { return calls * call + seconds_of(node, count) <= time; };
  return calls * node.most_at_once +
         static_cast<double>(std::ranges::partition_point(fewer, fits) - fewer.begin());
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
    return default_seconds_ > 0 ? 1 / seconds_each(node) : 1;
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
  const MicroBatches of = claim.of;
  Node& node = nodes_[claimant.value];
  node.runs_ahead = claim.runs_ahead;
  bool may_be_unassigned = true;
  // A node may also claim a micro-batch that is not its current task, because it was assigned
  // before the membership changed.
  if (node.task && node.task->step == step && node.task->last == of) {
    const Task task = *std::exchange(node.task, std::nullopt);
    if (claim.computed.calls > 0) measure(node, task, claim, now);
    node.is_idle = step == step_;
    node.may_have_old_task = false;
    if (task.is_lease) return true;
    may_be_unassigned = task.is_shared;
  }
  if (step != step_ || uint64_t{of.first} + of.count > accepted_.size()) return false;
  if (std::ranges::any_of(of.indices(), [this](uint32_t index) { return accepted_[index]; })) {
    put_back(node, of);
    return false;
  }
  for (const uint32_t index : of.indices()) accepted_[index] = true;
  if (!may_be_unassigned) return true;
  const auto is_claimed = [of](uint32_t index) { return of.contains(index); };
  for (Node& other : nodes_)
    unassigned_ -= static_cast<uint32_t>(std::erase_if(other.share, is_claimed));
  return true;
}

void MicroBatchScheduler::put_back(Node& node, MicroBatches micro_batches) {
  for (const uint32_t index : micro_batches.indices() | std::views::reverse) {
    const auto has_it = [&](const Node& other) {
      const auto& task = other.task;
      return std::ranges::contains(other.share, index) ||
             (task && task->step == step_ && !task->is_shared && task->last.contains(index));
    };
    if (accepted_[index] || std::ranges::any_of(nodes_, has_it)) continue;
    node.share.push_front(index);
    ++unassigned_;
  }
}

void MicroBatchScheduler::measure(Node& node, const Task& task, const Claim& claim, Instant now) {
  require_well_formed(claim.computed.calls <= claim.computed.micro_batches);
  node.speed.add(claim.computed, claim.spent, now);
  default_seconds_ = node.speed.seconds();
  const double round_trip = std::max((now - task.assigned_at - claim.spent).seconds(), 1e-9);
  if (node.may_have_old_task || task.is_delayed) return;
  if (node.round_trip == 0 || round_trip < node.round_trip) node.round_trip = round_trip;
}

void MicroBatchScheduler::on_audit_answer(NodeId id, Duration spent, Instant now) {
  Node& node = nodes_[id.value];
  node.speed.add(spent.seconds(), now);
  default_seconds_ = node.speed.seconds();
  if (node.task) node.task->is_delayed = true;
}

void MicroBatchScheduler::on_report(NodeId id, MicroBatches of, Instant now) {
  Node& node = nodes_[id.value];
  if (!node.runs_ahead || !node.task) return;
  Task& task = *node.task;
  if (task.finished == task.leased.size() || task.leased[task.finished] != of) return;
  ++task.finished;
  task.unfinished -= of.count;
  task.since = now;
}

void MicroBatchScheduler::on_lease_returned(NodeId id, uint32_t count, Instant now) {
  Node& node = nodes_[id.value];
  require_well_formed(node.task && node.task->is_revoked &&
                      count <= node.task->leased.size() - node.task->finished);
  Task& task = *node.task;
  for (; count > 0; --count, task.leased.pop_back()) {
    const MicroBatches returned = std::exchange(task.last, task.leased.back());
    for (const uint32_t index : returned.indices()) accepted_[index] = false;
    node.share.prepend_range(returned.indices());
    unassigned_ += returned.count;
    task.unfinished -= returned.count;
  }
  for (const uint32_t index : task.last.indices()) accepted_[index] = false;
  task.is_lease = task.is_revoked = false;
  if (node.runs_ahead) return;
  // When the node began the remaining micro-batch is not known. On average it is half way through.
  task.finished = task.leased.size();
  task.unfinished = task.last.count;
  const auto finished = static_cast<double>(task.finished);
  task.since = task.since + seconds((now - task.since).seconds() * finished / (finished + 0.5));
}

MicroBatchScheduler::Decisions MicroBatchScheduler::assign(Instant now) {
  Decisions decisions;
  do {
    for (Node& node : nodes_) {
      if (!node.is_idle || unassigned_ == 0) continue;
      if (const auto until = defer_to_faster_nodes(node, 1, now)) {
        decisions.ask_again_by(*until);
      } else {
        assign_from_shares(node, now, decisions);
      }
    }
  } while (unassigned_ == 0 && put_back_late_task(now, decisions));
  while (unassigned_ == 0 && duplicate_one(now, decisions)) {
  }
  if (unassigned_ == 0) revoke_leases(now, decisions);
  measure_idle_nodes(now, decisions);
  return decisions;
}

Instant MicroBatchScheduler::expected_finish(const Node& node) const {
  HEMIOLA_CHECK(node.task);
  return node.task->since + seconds(node.round_trip + seconds_of(node, node.task->unfinished));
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
  const double own = seconds_of(node, count) + node.delay();
  double micro_batches = 0, fastest = first;
  for (const Node& other : nodes_) {
    const double its = other.speed.seconds();
    if (its == 0 || its + other.delay() >= first) continue;
    const double spare = own - other.delay() - time_left(other, now).seconds();
    micro_batches += micro_batches_within(other, spare);
    fastest = std::min(fastest, its);
  }
  if (micro_batches < unassigned_) return std::nullopt;
  return now + seconds(fastest) + nanoseconds(1);
}

MicroBatches MicroBatchScheduler::take_unassigned(Node& node, size_t earlier, Instant now) {
  HEMIOLA_CHECK(unassigned_ > 0);
  if (node.share.empty()) return steal(node, now);
  MicroBatches taken{node.share.front(), 0};
  do {
    node.share.pop_front();
    --unassigned_;
  } while (++taken.count < node.most_at_once && !node.share.empty() &&
           node.share.front() == taken.last() + 1 &&
           !defer_to_faster_nodes(node, earlier + taken.count + 1, now));
  return taken;
}

MicroBatches MicroBatchScheduler::steal(const Node& thief, Instant now) {
  const auto time_of_share = [&](const Node& node) {
    return default_seconds_ > 0 ? seconds_of(node, node.share.size())
                                : static_cast<double>(node.share.size());
  };
  Node& busiest = *std::ranges::max_element(nodes_, {}, time_of_share);
  MicroBatches taken{0, 0};
  do {
    taken.first = busiest.share.back();
    busiest.share.pop_back();
    --unassigned_;
  } while (++taken.count < thief.most_at_once && !busiest.share.empty() &&
           busiest.share.back() + 1 == taken.first &&
           seconds_of(thief, taken.count + 1) <
               time_left(busiest, now).seconds() + time_of_share(busiest));
  return taken;
}

bool MicroBatchScheduler::extends_lease(const Node& node, size_t count, Instant now) const {
  if (node.may_have_old_task || node.share.empty()) return false;
  if (node.runs_ahead) return !defer_to_faster_nodes(node, count + 1, now);
  const double longest = std::max(seconds_per_assignment_, kRoundTripsPerLease * node.round_trip);
  return node.speed.seconds() == 0 || seconds_of(node, count + 1) <= longest;
}

void MicroBatchScheduler::assign_from_shares(Node& node, Instant now, Decisions& decisions) {
  Assignment assignment{.is_lease =
                            node.runs_ahead && !node.may_have_old_task && !node.share.empty()};
  assignment.last = take_unassigned(node, 0, now);
  for (size_t count = assignment.last.count; extends_lease(node, count, now);
       count += assignment.last.count) {
    assignment.leased.push_back(std::exchange(assignment.last, take_unassigned(node, count, now)));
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
    speed += 1 / seconds_each(node);
    fastest = std::min(fastest, seconds_of(node));
  }
  const double step = std::max(static_cast<double>(accepted_.size()) / speed, fastest);
  const auto slow_nodes = static_cast<size_t>(
      std::ranges::count_if(nodes_, [&](const Node& node) { return seconds_of(node) > step; }));
  for (Node& node : nodes_) {
    if (!is_unused(node) || !node.speed.is_due(step, slow_nodes, now)) continue;
    assign_task(node, {{static_cast<uint32_t>(accepted_.rend() - last - 1)}}, now, decisions);
    node.task->is_shared = true;
  }
}

MicroBatchScheduler::Node* MicroBatchScheduler::fastest_idle_node() {
  Node* fastest = nullptr;
  for (Node& node : nodes_) {
    if (node.is_idle && (!fastest || seconds_of(node) < seconds_of(*fastest))) fastest = &node;
  }
  return fastest;
}

Duration MicroBatchScheduler::time_worth_helping(const Node& helper, size_t count) const {
  return seconds(kRequiredSpeedup * seconds_of(helper, count) + helper.delay());
}

// The idle nodes would divide the task's micro-batches by their speeds.
bool MicroBatchScheduler::put_back_late_task(Instant now, Decisions& decisions) {
  const Node* const fastest = fastest_idle_node();
  if (!fastest || default_seconds_ == 0) return false;
  double helpers = 0;
  for (const Node& node : nodes_) helpers += node.is_idle * seconds_of(*fastest) / seconds_of(node);
  for (Node& node : nodes_) {
    Task* const task = node.task ? &*node.task : nullptr;
    if (!task || task->step != step_ || task->last.count == 1 || task->is_lease || task->is_shared)
      continue;
    const Duration needed =
        time_worth_helping(*fastest, static_cast<size_t>(std::ceil(task->last.count / helpers)));
    if (time_left(node, now) > needed) {
      task->is_shared = true;
      put_back(node, task->last);
      return true;
    }
    decisions.ask_again_by(expected_finish(node) + needed + nanoseconds(1));
  }
  return false;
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
    if (!node.task || node.task->step != step_ || node.task->last.count > 1 ||
        node.task->is_shared || accepted_[node.task->last.first])
      continue;
    const Forecast own{time_left(node, now), expected_finish(node) + needed + nanoseconds(1)};
    Forecast& best = forecasts.try_emplace(node.task->last.first, own).first->second;
    best = {std::min(best.left, own.left), std::max(best.late_at, own.late_at)};
  }
  if (forecasts.empty()) return false;
  const auto latest =
      std::ranges::max_element(forecasts, {}, [](auto& o) { return o.second.left; });
  if (latest->second.left > needed)
    return assign_task(*fastest, {{latest->first}}, now, decisions), true;
  const auto next =
      std::ranges::min_element(forecasts, {}, [](auto& o) { return o.second.late_at; });
  decisions.ask_again_by(next->second.late_at);
  return false;
}

void MicroBatchScheduler::assign_task(Node& node, Assignment assignment, Instant now,
                                      Decisions& decisions) {
  node.is_idle = false;
  node.has_had_work = true;
  node.task = {.step = step_,
               .last = assignment.last,
               .assigned_at = now,
               .since = now,
               .leased = assignment.leased,
               .unfinished = assignment.last.count,
               .is_lease = assignment.is_lease};
  const auto withhold = [this](MicroBatches micro_batches) {
    for (const uint32_t index : micro_batches.indices()) accepted_[index] = true;
  };
  for (const MicroBatches leased : assignment.leased) {
    withhold(leased);
    node.task->unfinished += leased.count;
  }
  // The task's last ones are also withheld from other nodes, so that a step cannot end during a
  // lease.
  if (assignment.is_lease) withhold(assignment.last);
  list_upcoming(node, assignment.upcoming);
  decisions.assignments.emplace_back(id_of(node), std::move(assignment));
}

void MicroBatchScheduler::list_upcoming(const Node& node,
                                        std::vector<UpcomingMicroBatch>& upcoming) const {
  const auto list = [&](uint32_t steps_ahead, const auto& indices) {
    for (const auto at_once : indices | std::views::chunk(node.most_at_once) |
                                  std::views::take(kUpcoming - upcoming.size()))
      upcoming.push_back({steps_ahead, at_once.front(), static_cast<uint32_t>(at_once.size())});
  };
  list(0, node.share);
  list(1, std::views::iota(node.next_share.first, node.next_share.second));
}

}  // namespace hemiola::steps
