#include "hemiola/cluster/accounts.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <utility>

#include "hemiola/unstable/core/text/human.h"

namespace hemiola {
namespace {

constexpr double kWaitPerDebt = 100;
constexpr double kLeastCostOfSlowdown = 2.4;
constexpr double kMostDebt = HangLimits::kLeastSeconds, kStallsByChance = 5;
constexpr Duration kMemory = seconds(24 * 3600);  // after the wait, of a node that has not returned

const char* text_of(Cost cause) {
  switch (cause) {
    case Cost::stall:
      return "its program has kept them waiting";
    case Cost::silence:
      return "it has been silent";
    case Cost::change:
      return "it has joined and failed";
    case Cost::slowdown:
      break;
  }
  return "it has slowed their steps";
}

}  // namespace

void Accounts::on_membership(const Membership& membership, Instant now) {
  const std::vector<Key> earlier = std::exchange(members_, {});
  for (const Member& member : membership.members)
    members_.emplace_back(member.domain.machine, member.node);
  for (const Key& key : earlier) {
    if (std::ranges::count(members_, key) > 0) continue;
    accounts_[key].left_at = now;
    settle(key.first, key.second);
    changed_.insert(key);
  }
  for (size_t rank = 0; rank < members_.size(); ++rank) {
    Account& account = accounts_[members_[rank]];
    const uint64_t instance = membership.members[rank].instance;
    if (account.instance == instance && !account.left_at) continue;
    if (!earlier.empty()) changed_.insert(members_[rank]);
    account = {.balance = account.balance,
               .has_ever_worked = account.has_ever_worked,
               .has_ever_gone = account.has_ever_gone,
               .slowdowns = account.slowdowns,
               .instance = instance,
               .best_balance = account.balance};
  }
  std::erase_if(accounts_, [&](const auto& entry) {
    const auto& [key, account] = entry;
    return account.left_at && now - *account.left_at > kMemory &&
           wait_of(key.first, key.second, Instant{now.ns - kMemory.ns}) == Duration{};
  });
}

void Accounts::on_step(const StepSample& step) {
  if (!step.has_ended || step.nodes.size() != members_.size()) return;
  has_steps_ = true;
  double all = 0;
  for (const NodeSpeed& node : step.nodes) all += node.micro_batches;
  for (size_t rank = 0; rank < members_.size() && all > 0; ++rank) {
    Account& account = accounts_[members_[rank]];
    account.share = step.nodes[rank].micro_batches / all;
    account.micro_batch_seconds = step.nodes[rank].micro_batch_seconds;
  }
}

std::vector<size_t> Accounts::awaited(std::span<const std::optional<Activities>> members,
                                      Cost& cause) const {
  const auto those = [&](const auto& holds) {
    std::vector<size_t> ranks;
    for (size_t rank = 0; rank < members.size(); ++rank) {
      if (holds(members[rank])) ranks.push_back(rank);
    }
    return ranks;
  };
  const auto those_with = [&](Activities wanted) {
    return those([=](std::optional<Activities> of) { return of && (*of & wanted); });
  };
  cause = Cost::stall;
  if (auto serving = those_with(kServing); !serving.empty()) return serving;
  cause = Cost::silence;
  if (auto silent = those([](auto of) { return !of; }); !silent.empty()) return silent;
  cause = Cost::change;
  if (auto receiving = those_with(kLacksModel); !receiving.empty()) return receiving;
  cause = Cost::stall;
  return those_with(kBusy);
}

void Accounts::on_tick(std::span<const std::optional<Activities>> members, Duration passed,
                       Duration hang_limit) {
  hold_ups_.clear();
  if (members.size() != members_.size()) return;
  Activities job = 0;
  double waiting = 0;
  for (const auto& activities : members) {
    job |= activities.value_or(0);
    waiting += (activities.value_or(0) & kWaiting) != 0;
  }
  if (job & kProgressing) changed_.clear();
  const bool stands_still = !(job & kProgressing) && waiting > 0;
  Cost cause = Cost::change;
  const std::vector<size_t> ranks = stands_still ? awaited(members, cause) : std::vector<size_t>();
  std::set<Key> charged;
  if (stands_still && ranks.empty()) charged = changed_, cause = Cost::change;
  for (size_t rank = 0; rank < members.size(); ++rank) {
    const Key& key = members_[rank];
    Account& account = accounts_[key];
    const bool was_serving =
        std::exchange(account.is_serving, members[rank].value_or(0) & kServing);
    const bool is_awaited = std::ranges::contains(ranks, rank);
    if (!is_awaited || was_serving != account.is_serving) account.awaited = 0;
    if (!is_awaited) continue;
    account.awaited += passed.seconds();
    hold_ups_.push_back({key.first, key.second, account.awaited, !members[rank]});
    const bool may_compute = cause == Cost::stall && account.awaited <= account.micro_batch_seconds;
    if (!account.is_serving && !may_compute) charged.insert(key);
  }
  double cost = passed.seconds() / static_cast<double>(std::max<size_t>(charged.size(), 1));
  // The job has not stood still if most nodes are computing the last blocks of a pass.
  if (cause == Cost::stall)
    cost *= std::min(1.0, waiting / static_cast<double>(members.size() - 1));
  for (const Key& key : charged) {
    Account& account = accounts_[key];
    account.balance -= cost;
    account.longest_stall = std::max(account.longest_stall, account.stall += cost);
    // The pause that follows a removal is the smaller part of its cost.
    if (!account.left_at && account.cause != Cost::slowdown) account.cause = cause;
  }
  for (size_t rank = 0; rank < members.size(); ++rank) {
    Account& account = accounts_[members_[rank]];
    if (account.is_serving || charged.contains(members_[rank])) continue;
    account.stall = 0;
    if (!has_steps_ && (members[rank].value_or(0) & kProgressing))
      account.share = 1.0 / static_cast<double>(members.size());
    credit(members_[rank], passed.seconds(), hang_limit);
  }
}

void Accounts::credit(const Key& key, double seconds, Duration hang) {
  Account& account = accounts_.at(key);
  if (account.share == 0) return;
  account.has_worked = true;
  if (!std::exchange(account.has_ever_worked, true))
    account.best_balance = account.balance = std::max(account.balance, kFirstCredit);
  const double saved =
      account.share < 1 ? seconds * account.share / (1 - account.share) : kMostCredit;
  const double most = std::max(kMostCredit / nodes_on(key.first), kFirstCredit + hang.seconds());
  account.balance = std::min(account.balance + saved, most);
  account.best_balance = std::max(account.best_balance, account.balance);
}

void Accounts::settle(uint64_t machine, NodeId node) {
  Account& account = accounts_[{machine, node}];
  if (account.is_serving && account.awaited > 0) {
    account.cause = Cost::stall;
    account.balance -= std::exchange(account.awaited, 0);
  }
  if (!account.has_worked) {
    account.balance = std::min(account.balance, account.best_balance - kLeastCostOfFailure);
  } else if (!std::exchange(account.has_ever_gone, true) && account.has_failed()) {
    account.balance += account.longest_stall;
  }
}

// The debt grows even if that has cost little, because each try restarts processes and makes news.
void Accounts::charge_slowdown(NodeId node, double seconds) {
  const auto key = std::ranges::find(members_, node, &Key::second);
  if (key == members_.end()) return;
  Account& account = accounts_[*key];
  account.slowdowns =
      std::max({account.slowdowns + seconds, 4 * account.slowdowns, kLeastCostOfSlowdown});
  account.balance = -account.slowdowns;
  account.cause = Cost::slowdown;
  account.share = 0;
}

// The debts of a machine's nodes add up, because they mostly have one cause.
Duration Accounts::wait_of(uint64_t machine, NodeId node, Instant now) const {
  const auto own = accounts_.find({machine, node});
  if (own == accounts_.end() || !own->second.left_at) return {};
  if (sabotage_ == ClusterSabotage::never_admits_again) return seconds(1e6);
  if (sabotage_ == ClusterSabotage::always_admits_again || own->second.balance >= 0) return {};
  double debt = 0;
  for (auto at = accounts_.lower_bound({machine, NodeId{0}});
       at != accounts_.end() && at->first.first == machine; ++at)
    debt += at->second.left_at ? at->second.debt() : 0;
  return std::max(*own->second.left_at + seconds(kWaitPerDebt * debt) - now, Duration{});
}

bool Accounts::bars(uint64_t machine, NodeId node, Instant now) const {
  return wait_of(machine, node, now) > Duration{} &&
         accounts_.at({machine, node}).cause != Cost::slowdown;
}

std::string Accounts::explain(const Member& node, Instant now) const {
  const Account& account = accounts_.at({node.domain.machine, node.node});
  const double minutes = std::ceil(wait_of(node.domain.machine, node.node, now).seconds() / 60);
  return fmt::format(
      "{} waits as a standby: it has cost the others {} more than it has saved them, because {}; "
      "it is tried again in {:.0f} min",
      node.description(), human_seconds(std::ceil(-account.balance)), text_of(account.cause),
      minutes);
}

// It must owe as much as a hang costs. Its own stalls may be a warm-up, and if most members have
// some, it may just have had several in a row. So its process must have lost many times both.
std::vector<NodeId> Accounts::members_to_dismiss() const {
  std::vector<double> stalls;
  for (const Key& key : members_) stalls.push_back(accounts_.at(key).longest_stall);
  std::ranges::sort(stalls);
  const auto culprit = std::ranges::find_if(members_, [&](const Key& key) {
    const Account& account = accounts_.at(key);
    const double stall = account.longest_stall + stalls[(stalls.size() - 1) / 2];
    return account.balance < -kMostDebt / nodes_on(key.first) &&
           account.best_balance - account.balance > kStallsByChance * stall;
  });
  std::vector<NodeId> debtors;
  for (const Key& key : members_) {
    if (culprit != members_.end() && key.first == culprit->first && accounts_.at(key).balance < 0)
      debtors.push_back(key.second);
  }
  return debtors;
}

std::vector<Debt> Accounts::debts(Instant now) const {
  std::vector<Debt> debts;
  for (const auto& [key, account] : accounts_) {
    const auto& [machine, node] = key;
    if (account.balance >= 0 || (account.left_at && wait_of(machine, node, now) == Duration{}))
      continue;
    debts.push_back({machine, node, account.cause,
                     seconds(account.left_at ? account.debt() : -account.balance),
                     now - account.left_at.value_or(now)});
  }
  return debts;
}

void Accounts::adopt(std::span<const Debt> debts, Instant now) {
  for (const Key& key : members_) {
    Account& account = accounts_[key];
    account.best_balance = account.balance = kFirstCredit;
    account.has_worked = true;  // only the leader can tell
  }
  changed_.clear();
  for (const Debt& debt : debts) {
    const Key key{debt.machine, debt.node};
    Account& account = accounts_[key];
    account.best_balance = account.balance = -debt.amount.seconds();
    account.cause = debt.cause;
    account.has_ever_worked = true;
    if (std::ranges::count(members_, key) == 0) account.left_at = Instant{now.ns - debt.absent.ns};
  }
}

}  // namespace hemiola
