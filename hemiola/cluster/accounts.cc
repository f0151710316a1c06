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
// A member goes when its debt exceeds the first, and its process has lost the job so many times its
// longest stall.
constexpr double kMostDebt = 600, kStallsOfWarmUp = 5;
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
    Account& account = accounts_[key];
    account.left_at = now;
    charge_service(key.first, key.second);
    changed_.insert(key);
    if (!account.has_worked)
      account.balance = std::min(account.balance, account.best_balance - kLeastCostOfFailure);
  }
  for (size_t rank = 0; rank < members_.size(); ++rank) {
    Account& account = accounts_[members_[rank]];
    const uint64_t instance = membership.members[rank].instance;
    if (account.instance == instance && !account.left_at) continue;
    if (!earlier.empty()) changed_.insert(members_[rank]);
    account = {.balance = account.balance,
               .has_ever_worked = account.has_ever_worked,
               .slowdowns = account.slowdowns,
               .silences = account.silences,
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
  for (size_t rank = 0; rank < members_.size() && all > 0; ++rank)
    accounts_[members_[rank]].share = step.nodes[rank].micro_batches / all;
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
  cause = Cost::silence;
  if (auto silent = those([](auto of) { return !of; }); !silent.empty()) return silent;
  cause = Cost::change;
  if (auto receiving = those_with(kLacksModel); !receiving.empty()) return receiving;
  cause = Cost::stall;
  return those_with(kBusy);
}

void Accounts::on_tick(std::span<const std::optional<Activities>> members, Duration passed,
                       Patience patience) {
  if (members.size() != members_.size()) return;
  Activities job = 0;
  double waiting = 0;
  for (const auto& activities : members) {
    job |= activities.value_or(0);
    waiting += (activities.value_or(0) & kWaiting) != 0;
  }
  if (job & kProgressing) changed_.clear();
  std::set<Key> charged;
  Cost cause = Cost::change;
  double cost = passed.seconds();
  if (!(job & (kProgressing | kServing)) && waiting > 0) {
    for (const size_t rank : awaited(members, cause)) charged.insert(members_[rank]);
    // The job has not stood still if most nodes are computing the last micro-batches of a step.
    if (cause == Cost::stall)
      cost *= std::min(1.0, waiting / static_cast<double>(members.size() - 1));
    if (charged.empty()) charged = changed_, cause = Cost::change;
  }
  for (const Key& key : charged) {
    Account& account = accounts_[key];
    if (cause == Cost::silence) account.silences += cost;
    if (cause == Cost::silence && account.silences <= patience.silence.seconds()) continue;
    account.balance -= cost / static_cast<double>(charged.size());
    account.longest_stall = std::max(account.longest_stall, account.stall += cost);
    // The pause that follows a removal is the smaller part of its cost.
    if (!account.left_at && account.cause != Cost::slowdown) account.cause = cause;
  }
  for (size_t rank = 0; rank < members.size(); ++rank) {
    Account& account = accounts_[members_[rank]];
    const bool serves = members[rank].value_or(0) & kServing;
    account.serving = serves && waiting > 0 ? account.serving + passed.seconds() : 0;
    if (serves || charged.contains(members_[rank])) continue;
    account.stall = 0;
    if (!has_steps_ && (members[rank].value_or(0) & kProgressing))
      account.share = 1.0 / static_cast<double>(members.size());
    credit(members_[rank], passed.seconds(), patience.hang);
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
  // The nodes of a machine share the cost of a fault that they have together, and so the limit.
  const auto nodes = static_cast<double>(std::ranges::count(members_, key.first, &Key::first));
  const double most = std::max(kMostCredit / nodes, kFirstCredit + hang.seconds());
  account.balance = std::min(account.balance + saved, most);
  account.best_balance = std::max(account.best_balance, account.balance);
}

void Accounts::charge_service(uint64_t machine, NodeId node) {
  Account& account = accounts_[{machine, node}];
  if (account.serving > 0) account.cause = Cost::stall;
  account.balance -= std::exchange(account.serving, 0);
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

std::optional<NodeId> Accounts::member_to_dismiss() const {
  for (const Key& key : members_) {
    const Account& account = accounts_.at(key);
    const double loss = account.best_balance - account.balance;
    if (account.balance < -kMostDebt && loss > kStallsOfWarmUp * account.longest_stall)
      return key.second;
  }
  return std::nullopt;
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
