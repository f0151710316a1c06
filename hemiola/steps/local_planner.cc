#include "hemiola/steps/local_planner.h"

#include <algorithm>
#include <cmath>
#include <queue>

#include "hemiola/unstable/core/check.h"

namespace hemiola::steps {

LocalPlanner::Plans LocalPlanner::on_step_begun(NodeId from, const LocalStepBegun& begun,
                                                Instant now) {
  Node& node = nodes_[from.value];
  require_well_formed(begun.micro_batches > 0 && node.has_model);
  if (begun.micro_batch_seconds > 0) node.speed.add(begun.micro_batch_seconds, now);
  // A request from a node that has not reached the last planned pause yet is served by that pause.
  pause_is_wanted_ = pause_is_wanted_ || (begun.wants_pause && begun.step >= planning_.pause_at);
  // The first local step may follow exact steps, or a checkpoint.
  planning_.planned_steps = std::max(planning_.planned_steps, begun.step);
  furthest_step_ = std::max(furthest_step_, begun.step);
  node.computing = 0;
  node.since = now;
  const auto begin_share = [&] {
    for (; !node.backlog.empty() && node.backlog.front().first <= begun.step;
         node.backlog.pop_front())
      node.computing = node.backlog.front().second;
  };
  begin_share();

  // A node without work must not run ahead of those that have some. And until the first measurement
  // the shares are equal, so as few as possible are planned.
  const double longest = longest_micro_batch(begun.micro_batches);
  const auto needs_work = [&](const Node& n) {
    return gets_work(n, longest) && n.backlog.size() < kLookAhead;
  };
  if (longest == 0) first_measured_step_ = furthest_step_ + 2;
  const bool looks_ahead = furthest_step_ >= first_measured_step_;
  Plans plans;
  while (planning_.planned_steps <= furthest_step_ + (looks_ahead ? kLookAhead : 0) &&
         std::ranges::any_of(nodes_, needs_work)) {
    plan_next_step(begun.micro_batches, now, plans);
    begin_share();
  }
  return plans;
}

double LocalPlanner::longest_micro_batch(uint32_t micro_batches) const {
  double speed = 0, fastest = INFINITY;
  for (const Node& node : nodes_) {
    if (!node.has_model || node.speed.seconds() == 0) continue;
    speed += 1 / node.speed.seconds();
    fastest = std::min(fastest, node.speed.seconds());
  }
  return speed > 0 ? 2 * std::max(micro_batches / speed, fastest) : 0;
}

bool LocalPlanner::gets_work(const Node& node, double longest) const {
  const double seconds = node.speed.seconds();
  return node.has_model &&
         (rounds_ != Rounds::need_nobody || longest == 0 || (seconds > 0 && seconds <= longest));
}

// A node that is overdue by some time is expected to need that much time again.
double LocalPlanner::seconds_left(const Node& node, Instant now) {
  const double each = node.speed.seconds();
  double left =
      node.computing > 0 ? std::abs(node.computing * each - (now - node.since).seconds()) : 0;
  for (const auto& [step, size] : node.backlog) left += size * each;
  return left;
}

std::vector<uint32_t> LocalPlanner::divide(uint32_t micro_batches, Instant now) {
  const double longest = longest_micro_batch(micro_batches);
  std::vector<uint32_t> order;
  // The first node rotates from step to step, so that ties do not always favour the same node.
  for (size_t i = 0; i < nodes_.size(); ++i) {
    const auto n = static_cast<uint32_t>((planning_.planned_steps + i) % nodes_.size());
    if (nodes_[n].has_model) order.push_back(n);
  }
  std::ranges::stable_sort(
      order, {}, [&](uint32_t n) { return nodes_[n].backlog.size() + (nodes_[n].computing > 0); });
  const auto slow_nodes = static_cast<size_t>(
      std::ranges::count_if(order, [&](uint32_t n) { return !gets_work(nodes_[n], longest); }));

  // A lag of up to a step changes no share, so equal nodes get equal ones. If the rounds wait for a
  // late node anyway, moving its share saves little time, and two shares make only one update.
  const double tolerated_steps = rounds_ == Rounds::need_each_node_sometimes ? kLookAhead + 2 : 1;
  double tolerated = INFINITY;
  for (const Node& node : nodes_) {
    if (gets_work(node, longest) && (node.speed.seconds() > 0 || longest == 0))
      tolerated = std::min(tolerated, seconds_left(node, now) + tolerated_steps * longest / 2);
  }

  const bool is_lockstep = rounds_ == Rounds::need_all_nodes;
  std::vector<uint32_t> sizes(nodes_.size());
  uint32_t remaining = micro_batches;
  using Finish = std::pair<double, size_t>;  // of one more micro-batch, and an index into `order`
  std::priority_queue<Finish, std::vector<Finish>, std::greater<>> next;
  const auto seconds_of = [&](uint32_t n) { return longest > 0 ? nodes_[n].speed.seconds() : 1; };
  for (size_t i = 0; i < order.size(); ++i) {
    const uint32_t n = order[i];
    Node& node = nodes_[n];
    const bool gets_share = gets_work(node, longest) && seconds_of(n) > 0;
    const bool is_free = node.backlog.empty() &&
                         (node.computing == 0 || planning_.planned_steps < first_measured_step_);
    const bool is_measured = !gets_share && is_free && node.speed.is_due(longest, slow_nodes, now);
    if (remaining > 0 && (is_lockstep || is_measured)) remaining -= sizes[n] = 1;
    if (!gets_share) continue;
    // In lockstep, waiting for the round would count as a delay.
    const double left = is_lockstep ? 0 : std::max(seconds_left(node, now), tolerated);
    next.emplace(left + (sizes[n] + 1) * seconds_of(n), i);
  }
  for (; remaining > 0; --remaining) {
    const auto [finish, i] = next.top();
    next.pop();
    ++sizes[order[i]];
    next.emplace(finish + seconds_of(order[i]), i);
  }
  return sizes;
}

void LocalPlanner::plan_next_step(uint32_t micro_batches, Instant now, Plans& plans) {
  const std::vector<uint32_t> sizes = divide(micro_batches, now);
  const uint64_t step = planning_.planned_steps++;
  HEMIOLA_CHECK(!pause_is_wanted_ || furthest_step_ >= planning_.pause_at);
  if (std::exchange(pause_is_wanted_, false)) planning_.pause_at = step + 1;
  uint32_t first = 0;
  for (uint32_t n = 0; n < sizes.size(); first += sizes[n++]) {
    if (sizes[n] > 0) nodes_[n].backlog.emplace_back(step, sizes[n]);
    plans.push_back({NodeId{n}, {planning_, {first, first + sizes[n], micro_batches}}});
  }
  HEMIOLA_CHECK(first == micro_batches);
}

}  // namespace hemiola::steps
