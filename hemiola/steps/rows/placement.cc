#include "hemiola/steps/rows/placement.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <set>
#include <utility>

namespace hemiola::steps {
namespace {

// Shares of a node's room. It takes a partition's only copy as long as that fits at all.
constexpr double kTakesCopiesUpTo = 0.85, kDropsCopiesFrom = 0.95;
// A share of its limit, which unlike its room does not fluctuate.
constexpr double kFollowsSpeedUpTo = 1.0 / 3;

bool stays(const HolderFleet& fleet, uint32_t node) {
  return node != kNobody && !fleet.nodes[node].is_leaving;
}

// Divides all copies in proportion to the weights, except that no node gets more than its `most`
// and no domain a partition twice. If that is too little for all copies, each gets what it may.
std::vector<double> shares(const HolderFleet& fleet, const std::vector<double>& weights,
                           const std::vector<double>& most) {
  std::vector<double> result(weights.size());
  const auto divide = [&](double per_weight) {
    std::map<uint64_t, double> of_domain;
    for (size_t n = 0; n < result.size(); ++n)
      of_domain[fleet.nodes[n].domain] += result[n] = std::min(per_weight * weights[n], most[n]);
    double sum = 0;
    for (size_t n = 0; n < result.size(); ++n)
      sum += result[n] /= std::max(of_domain[fleet.nodes[n].domain] / kPartitions, 1.0);
    return sum;
  };
  const double wanted = fleet.possible_copies() * (kPartitions - 0.01);
  double low = -64, high = 64;  // exponents, because the weights may have any unit
  while (high - low > 1e-4) {
    const double middle = (low + high) / 2;
    (divide(std::exp2(middle)) < wanted ? low : high) = middle;
  }
  divide(std::exp2(high));
  return result;
}

class MovePlanner {
 public:
  MovePlanner(const HolderFleet& fleet, const std::vector<Holders>& holders, uint32_t most)
      : fleet_(fleet), holders_(holders), most_(most), nodes_(fleet.nodes.size()) {
    for (const Holders& pair : holders) {
      for (const uint32_t node : pair) {
        if (node != kNobody) ++nodes_[node].load;
      }
    }
    set_quotas();
  }

  std::vector<Move> plan() && {
    for (const auto stage : {&MovePlanner::drop_if_full, &MovePlanner::give_first_holder,
                             &MovePlanner::give_second_holder, &MovePlanner::balance}) {
      for (uint32_t partition = 0; partition < kPartitions; ++partition) {
        if (!has_move_[partition]) (this->*stage)(partition, in_order(holders_[partition]));
      }
    }
    return std::move(moves_);
  }

 private:
  struct Node {
    double load = 0, quota = 0;  // in partitions, after the moves so far
    uint32_t sent = 0, received = 0;
  };

  uint64_t domain_of(uint32_t node) const { return fleet_.nodes[node].domain; }
  double excess_of(uint32_t node) const { return nodes_[node].load - nodes_[node].quota; }
  double capacity_of(uint32_t node) const {
    return static_cast<double>(fleet_.nodes[node].memory.room) /
           std::max(fleet_.partition_bytes, 1.0);
  }

  void set_quotas() {
    std::vector<double> memory, speeds, most(nodes_.size(), kPartitions);
    for (const HolderFleet::Node& node : fleet_.nodes) {
      memory.push_back(node.is_leaving ? 0 : static_cast<double>(node.memory.limit));
      speeds.push_back(node.is_leaving ? 0 : node.speed);
    }
    const std::vector<double> by_memory = shares(fleet_, memory, most);
    for (uint32_t n = 0; n < nodes_.size(); ++n) {
      const double for_speed =
          kFollowsSpeedUpTo * memory[n] / std::max(fleet_.partition_bytes, 1.0);
      most[n] = std::min(std::max(by_memory[n], for_speed), kTakesCopiesUpTo * capacity_of(n));
    }
    const std::vector<double> by_speed = shares(fleet_, speeds, most);
    for (uint32_t n = 0; n < nodes_.size(); ++n) nodes_[n].quota = by_speed[n];
  }

  // The first is the holder that the partition should rather keep.
  Holders in_order(Holders pair) const {
    const auto reason_to_go = [&](uint32_t node) {
      return node == kNobody ? std::pair(2, 0.0)
                             : std::pair(+!stays(fleet_, node), excess_of(node));
    };
    if (reason_to_go(pair[1]) < reason_to_go(pair[0])) std::swap(pair[0], pair[1]);
    return pair;
  }

  // The node that is furthest below its quota, outside the domain of the holder `kept`.
  uint32_t best_receiver(uint32_t kept, double up_to) const {
    uint32_t best = kNobody;
    for (uint32_t n = 0; n < nodes_.size(); ++n) {
      const bool may_receive = stays(fleet_, n) && nodes_[n].load + 1 <= up_to * capacity_of(n) &&
                               (!stays(fleet_, kept) || domain_of(n) != domain_of(kept));
      if (may_receive && (best == kNobody || excess_of(n) < excess_of(best))) best = n;
    }
    return best;
  }

  void drop_if_full(uint32_t partition, Holders pair) {
    for (const auto& [kept, dropped] : {pair, Holders{pair[1], pair[0]}}) {
      if (stays(fleet_, kept) && stays(fleet_, dropped) &&
          nodes_[dropped].load > kDropsCopiesFrom * capacity_of(dropped))
        return add({.partition = partition, .replaced = dropped});
    }
  }

  void give_first_holder(uint32_t partition, Holders pair) {
    if (!stays(fleet_, pair[0])) copy(partition, best_receiver(kNobody, 1), pair[1]);
  }

  void give_second_holder(uint32_t partition, Holders pair) {
    const auto [first, second] = pair;
    if (!stays(fleet_, first) || fleet_.copies < 2) return;
    if (!stays(fleet_, second) || domain_of(second) == domain_of(first))
      copy(partition, best_receiver(first, kTakesCopiesUpTo), second);
  }

  // Each such move lowers the sum of the squared excesses, so they come to an end.
  void balance(uint32_t partition, Holders pair) {
    for (const auto& [kept, replaced] : {pair, Holders{pair[1], pair[0]}}) {
      if (has_move_[partition] || !stays(fleet_, replaced) || excess_of(replaced) <= 0) continue;
      const uint32_t receiver = best_receiver(kept, kTakesCopiesUpTo);
      if (receiver != kNobody && excess_of(replaced) - excess_of(receiver) > 2)
        copy(partition, receiver, replaced);
    }
  }

  void copy(uint32_t partition, uint32_t receiver, uint32_t replaced) {
    if (receiver == kNobody || nodes_[receiver].received == most_) return;
    const uint32_t source = std::ranges::min(holders_[partition], {}, [&](uint32_t node) {
      if (node == kNobody || nodes_[node].sent == most_) return HUGE_VAL;
      return (nodes_[node].sent + 1) / fleet_.nodes[node].speed;
    });
    if (source != kNobody && nodes_[source].sent == most_) return;
    if (source != kNobody) ++nodes_[source].sent;
    ++nodes_[receiver].received;
    ++nodes_[receiver].load;
    add({partition, source, receiver, replaced});
  }

  void add(const Move& move) {
    if (move.replaced != kNobody) --nodes_[move.replaced].load;
    has_move_[move.partition] = true;
    moves_.push_back(move);
  }

  const HolderFleet& fleet_;
  const std::vector<Holders>& holders_;
  const uint32_t most_;
  std::vector<Node> nodes_;
  std::vector<Move> moves_;
  PartitionSet has_move_;
};

}  // namespace

bool HolderFleet::has_full_node() const {
  return std::ranges::any_of(nodes, [](const Node& node) {
    return static_cast<double>(node.memory.bytes) >
           kDropsCopiesFrom * static_cast<double>(node.memory.room);
  });
}

uint32_t HolderFleet::possible_copies() const {
  std::set<uint64_t> domains;
  for (const Node& node : nodes) {
    if (!node.is_leaving) domains.insert(node.domain);
  }
  return std::min(copies, static_cast<uint32_t>(domains.size()));
}

std::vector<Move> plan_moves(const HolderFleet& fleet, const std::vector<Holders>& holders,
                             uint32_t most) {
  return MovePlanner(fleet, holders, most).plan();
}

std::vector<Holders> settled(const HolderFleet& fleet, std::vector<Holders> holders) {
  RowPlan plan{std::move(holders)};
  while (!(plan.moves = plan_moves(fleet, plan.holders, kPartitions)).empty())
    plan.carry_out_moves();
  return std::move(plan.holders);
}

uint32_t count_lacking(const HolderFleet& fleet, const std::vector<Holders>& holders,
                       uint32_t copies) {
  return static_cast<uint32_t>(std::ranges::count_if(holders, [&](const Holders& pair) {
    return uint32_t{stays(fleet, pair[0])} + stays(fleet, pair[1]) < copies;
  }));
}

}  // namespace hemiola::steps
