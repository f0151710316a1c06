// What each node has cost the others, and what its work has saved them, in seconds. One that is in
// debt must wait before it is tried again, so that it takes at most a hundredth of the job's time.
// No I/O and no clock.
//
//  - While the job stands still, the time is charged to the nodes that it is waiting for: silent
//    ones, else those that are getting the model, else busy ones, else those that have just joined
//    or gone. Work that another node would have to do instead is free: a micro-batch for its usual
//    time, and the writer's code or an evaluation unless it never ends.
//  - At all other times, a node that does a share s of the work is credited s / (1 - s) of the
//    time, because the others would need that much longer. So stalls that all nodes have alike, as
//    for compiling, put nobody in debt.
//  - Only work pays a debt. Waiting does not, so each failure leads to a longer wait.
//  - The first time that a node goes after it has worked, its longest stall cannot put it in debt.
//    One hang or silence says little about it, and the job's own limit has decided what that costs.
//
// Each node of a machine has its own balance, so that a broken GPU cannot live on its neighbours'
// work. The leader keeps the accounts, and its heartbeats take the debts to its successor.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "hemiola/cluster/failures/hang_detector.h"
#include "hemiola/core/membership.h"
#include "hemiola/core/step_sample.h"

namespace hemiola {

enum class Cost : uint32_t { stall, silence, change, slowdown };

struct Debt {
  uint64_t machine = 0;
  NodeId node;
  Cost cause = Cost::stall;  // of the latest charge
  Duration amount;
  Duration absent;  // since it was last a member
};

// A member for which the job stands still.
struct HoldUp {
  uint64_t machine = 0;
  NodeId node;
  double seconds = 0;  // so far
  bool is_silent = false;
};

class Accounts {
 public:
  // A node has at least the first of these once it has done some work, so that its first join and
  // warm-up are free. The second keeps a long service from excusing a lasting fault.
  static constexpr double kFirstCredit = 15, kMostCredit = 300;
  // Of a process that has done no work, even in a job that hardly notices it.
  static constexpr double kLeastCostOfFailure = 5;

  explicit Accounts(ClusterSabotage sabotage = ClusterSabotage::none) : sabotage_(sabotage) {}

  void on_membership(const Membership& membership, Instant now);
  // Until this is called, all members have equal shares.
  void on_step(const StepSample& step);
  // `members` is by rank, and empty for one that is silent. A node that works can always save up
  // for one hang.
  void on_tick(std::span<const std::optional<Activities>> members, Duration passed,
               Duration hang_limit);
  const std::vector<HoldUp>& hold_ups() const { return hold_ups_; }  // at the latest tick
  // Its process goes. A leader that hangs must call this for itself before its last heartbeat,
  // because its successor has not counted that time.
  void settle(uint64_t machine, NodeId node);
  // It has made the steps longer, by so much altogether. That cancels its credit. Even 0 s cost
  // the minimum, which grows each time, so that a machine cannot come and go without pause.
  void charge_slowdown(NodeId node, double seconds);

  // How much longer a node that is no member must wait.
  Duration wait_of(uint64_t machine, NodeId node, Instant now) const;
  // Whether that wait is for its failures, rather than for a machine that was merely too slow.
  bool bars(uint64_t machine, NodeId node, Instant now) const;
  std::string explain(const Member& node, Instant now) const;  // REQUIRES: bars()
  // The debtors of a machine on which one keeps costing more than chance could explain.
  std::vector<NodeId> members_to_dismiss() const;

  std::vector<Debt> debts(Instant now) const;  // of members, and of nodes that must wait
  void adopt(std::span<const Debt> debts, Instant now);

 private:
  using Key = std::pair<uint64_t, NodeId>;  // FailureDomain::machine first
  struct Account {
    double balance = kFirstCredit;
    Cost cause = Cost::change;
    bool has_ever_worked = false, has_ever_gone = false;
    double slowdowns = 0;  // what it has been charged for them
    std::optional<Instant> left_at = {};
    // Of its latest process.
    uint64_t instance = 0;
    bool has_worked = false;
    double awaited = 0;  // for how long the job has now waited for it
    bool is_serving = false;
    double share = 0, micro_batch_seconds = 0;
    double best_balance = 0, stall = 0, longest_stall = 0;  // the stalls as they were charged

    bool has_failed() const { return balance < 0 && cause != Cost::slowdown; }
    // Once it is in debt, all that its latest process has lost counts, because the next try will
    // probably cost as much.
    double debt() const {
      return std::max(-balance, 0.0) + (has_failed() ? std::max(best_balance, 0.0) : 0);
    }
  };

  // Returns their ranks, which may be none.
  std::vector<size_t> awaited(std::span<const std::optional<Activities>> members,
                              Cost& cause) const;
  void credit(const Key& key, double seconds, Duration hang);
  // The nodes of a machine share the cost of a fault that they have together, and so its limits.
  double nodes_on(uint64_t machine) const {
    return static_cast<double>(std::ranges::count(members_, machine, &Key::first));
  }

  const ClusterSabotage sabotage_;
  std::map<Key, Account> accounts_;
  std::vector<Key> members_;  // by rank
  std::set<Key> changed_;     // they have joined or gone, and the job has not progressed since
  std::vector<HoldUp> hold_ups_;
  bool has_steps_ = false;
};

}  // namespace hemiola
