#include "hemiola/steps/local_planner.h"

#include <algorithm>

namespace hemiola::steps {

LocalPlanner::Plans LocalPlanner::on_step_begun(NodeId from, const LocalStepBegun& begun) {
  require_well_formed(begun.micro_batches > 0);
  Node& node = nodes_[from.value];
  node.step = begun.step;
  while (!node.backlog.empty() && node.backlog.front() <= begun.step) node.backlog.pop_front();
  // A request from a node that has not reached the last planned pause yet is served by that pause.
  pause_is_wanted_ = pause_is_wanted_ || (begun.wants_pause && begun.step >= planning_.pause_at);
  // The first local step may follow exact steps, or a checkpoint.
  planning_.planned_steps = std::max(planning_.planned_steps, begun.step);
  Plans plans;
  while (planning_.planned_steps <= begun.step + kLookAhead) {
    plan_next_step(begun.micro_batches, plans);
  }
  return plans;
}

// At least one node is available, because the node whose report triggered the planning has at most
// kLookAhead shares in its backlog.
std::vector<uint32_t> LocalPlanner::divide(uint32_t micro_batches) const {
  const auto count = static_cast<uint32_t>(nodes_.size());
  std::vector<uint32_t> available;
  for (uint32_t i = 0; i < count; ++i) {
    // The first node rotates from step to step, so that ties do not always favour the same node.
    const auto n = static_cast<uint32_t>((planning_.planned_steps + i) % count);
    if (nodes_[n].has_model && nodes_[n].backlog.size() < kMaxBacklog) available.push_back(n);
  }
  require_well_formed(!available.empty());
  uint64_t furthest_step = 0;
  for (const uint32_t n : available) furthest_step = std::max(furthest_step, nodes_[n].step);

  std::vector<uint32_t> sizes(count);
  uint32_t remaining = micro_batches;
  for (const uint32_t n : available) remaining -= sizes[n] = micro_batches / count;
  std::erase_if(available, [&](uint32_t n) { return nodes_[n].step + 1 < furthest_step; });
  std::ranges::stable_sort(available, {}, [&](uint32_t n) { return nodes_[n].backlog.size(); });
  for (uint32_t i = 0; i < remaining; ++i) ++sizes[available[i % available.size()]];
  return sizes;
}

void LocalPlanner::plan_next_step(uint32_t micro_batches, Plans& plans) {
  const std::vector<uint32_t> sizes = divide(micro_batches);
  const uint64_t step = planning_.planned_steps++;
  if (std::exchange(pause_is_wanted_, false)) planning_.pause_at = step + 1;
  uint32_t first = 0;
  for (uint32_t n = 0; n < sizes.size(); first += sizes[n++]) {
    if (sizes[n] > 0) nodes_[n].backlog.push_back(step);
    plans.push_back({NodeId{n}, {planning_, {first, first + sizes[n], micro_batches}}});
  }
}

}  // namespace hemiola::steps
