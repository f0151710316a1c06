#include "hemiola/average/groups/plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <numeric>
#include <tuple>

#include "hemiola/core/random.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

constexpr uint64_t kTieBreakSalt = 0x9707;
constexpr uint64_t kTradePartnerSalt = 0x7ade;

Groups workers_by_pool(const Pools& pools) {
  Groups workers(std::ranges::max(pools) + 1);
  for (uint32_t w = 0; w < pools.size(); ++w) workers[pools[w]].push_back(w);
  return workers;
}

}  // namespace

uint32_t GroupPlan::group_of(WorkerId worker) const {
  for (uint32_t g = 0; g < groups.size(); ++g) {
    if (std::binary_search(groups[g].begin(), groups[g].end(), worker.value)) return g;
  }
  HEMIOLA_CHECK(false);
}

Pools pools_of(const Place& place, const MachineMap& machines) {
  Pools pools;
  for (WorkerId worker{0}; worker.value < place.workers(); ++worker.value) {
    const NodeId node = place.node_of(worker);
    pools.push_back(machines.nodes_with(node).size() > 1 ? 1 + machines.machine_of(node) : 0);
  }
  return pools;
}

GroupPlan first_plan(const Pools& pools, uint32_t members) {
  HEMIOLA_CHECK(!pools.empty() && members > 0);
  GroupPlan plan;
  for (const std::vector<uint32_t>& workers : workers_by_pool(pools)) {
    const size_t count = (workers.size() + members - 1) / members;
    for (size_t g = 0; g < count; ++g) {
      const Block block = block_of(workers.size(), g, count);
      const auto group = std::span(workers).subspan(block.from, block.count);
      plan.groups.emplace_back(group.begin(), group.end());
    }
  }
  return plan;
}

GroupPlan plan_by_speed(const GroupPlan& before, const Pools& pools,
                        std::span<const double> step_seconds, uint64_t seed) {
  GroupPlan plan{before.number + 1, before.groups};
  const auto rank = [&](uint32_t w) {
    return std::tuple(step_seconds[w], mix(mix(seed, kTieBreakSalt), plan.number, w), w);
  };
  Groups unplaced = workers_by_pool(pools);  // the fastest is last
  for (auto& workers : unplaced) std::ranges::sort(workers, std::greater(), rank);
  for (auto& group : plan.groups) {
    std::vector<uint32_t>& workers = unplaced[pools[group[0]]];
    for (uint32_t& member : group) {
      member = workers.back();
      workers.pop_back();
    }
    std::ranges::sort(group);
  }
  return plan;
}

bool valid_plan(const GroupPlan& plan, uint32_t n) {
  std::vector<bool> seen(n);
  uint32_t count = 0;
  for (const auto& group : plan.groups) {
    if (group.empty() || !std::is_sorted(group.begin(), group.end())) return false;
    for (const uint32_t w : group) {
      if (w >= n || seen[w]) return false;
      seen[w] = true;
      ++count;
    }
  }
  return count == n;
}

double steps_per_second(const GroupPlan& plan, uint32_t quorum,
                        std::span<const double> step_seconds) {
  double sum = 0;
  for (const auto& group : plan.groups) {
    std::vector<double> times;
    for (const uint32_t w : group) times.push_back(step_seconds[w]);
    std::sort(times.begin(), times.end());
    const size_t last = std::min<size_t>(quorum, times.size()) - 1;
    // The members that a round waits for take one step per round. Slower members run at their own
    // pace.
    for (size_t i = 0; i < times.size(); ++i) sum += 1 / std::max(times[i], times[last]);
  }
  return sum;
}

Regrouping decide_regrouping(const GroupPlan& plan, const Pools& pools, uint32_t quorum,
                             std::span<const double> step_seconds, uint64_t seed) {
  const auto shortest = std::min_element(step_seconds.begin(), step_seconds.end());
  if (shortest == step_seconds.end() || *shortest <= 0) return {{}, "not all speeds are known"};
  GroupPlan candidate = plan_by_speed(plan, pools, step_seconds, seed);
  const double gain = steps_per_second(candidate, quorum, step_seconds) /
                      steps_per_second(plan, quorum, step_seconds);
  const std::string reason =
      fmt::format("groups of equally fast workers would make {:.2f} times the steps", gain);
  if (gain < kMinRegroupingSpeedup) return {{}, reason};
  return {std::move(candidate), reason};
}

CloseDecision decide_close(const GroupState& s) {
  const uint32_t quorum = std::min(s.quorum, s.members);
  if (s.ready == 0) {
    if (s.idle < s.members || !s.mean_requested) return {false, "nobody is ready"};
    return {true, "all were idle and another group asked for their mean"};
  }
  if (s.ready == s.members) return {true, "all were ready"};
  if (s.ready + s.idle == s.members) return {true, "all that had work left were ready"};
  if (s.ready + s.idle >= quorum && !s.is_split) {
    return {true, fmt::format("{} of {} were ready{}", s.ready + s.idle, s.members,
                              s.idle > 0 ? " or idle" : "")};
  }
  if (s.timed_out && s.ready >= 2) {
    return {true, fmt::format("{} of {} were ready when the time was up", s.ready, s.members)};
  }
  if (s.ready + s.idle >= quorum) {
    return {false,
            fmt::format("{} of {} are ready, but the others never meet them", s.ready, s.members)};
  }
  return {false, fmt::format("{} of {} are ready, {} are wanted", s.ready, s.members, quorum)};
}

uint32_t trade_partner(uint32_t group, uint32_t groups, uint64_t round, uint64_t seed) {
  std::vector<uint32_t> order(groups);
  std::iota(order.begin(), order.end(), 0u);
  Random random(mix(mix(seed, kTradePartnerSalt), round));
  shuffle(order, random);
  // The shuffled groups are paired by position: 0 with 1, 2 with 3, and so on.
  const auto partner_index =
      static_cast<size_t>(std::ranges::find(order, group) - order.begin()) ^ 1;
  return partner_index < groups ? order[partner_index] : group;
}

Block block_of(size_t values, size_t index, size_t parts) {
  const size_t from = values * index / parts;
  return {from, values * (index + 1) / parts - from};
}

Block overlap(const Block& a, const Block& b) {
  const size_t from = std::max(a.from, b.from), end = std::min(a.end(), b.end());
  return {from, end > from ? end - from : 0};
}

}  // namespace hemiola
