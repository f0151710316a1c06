// What each node has cost the others, and what its work has saved them, in seconds. One that is in
// debt must wait before it is tried again, so that it takes at most a hundredth of the job's time.
// No I/O and no clock.
//
//  - While the job stands still, the time is charged to the nodes that it is waiting for: silent
//    ones, else those that are getting the model, else busy ones, else those that have just joined
//    or gone. Work for the whole job, such as the writer's, is free unless it never ends.
//  - At all other times, a node that does a share s of the work is credited s / (1 - s) of the
//    time, because the others would need that much longer. So stalls that all nodes have alike, as
//    for compiling, put nobody in debt.
//  - Only work pays a debt. Waiting does not, so each failure leads to a longer wait.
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
  // How long the job chooses to wait for a node, which is long if its processes start slowly. So
  // much of a node's silences is free, and a node that works can always save up for one hang.
  struct Patience {
    Duration silence, hang;
  };
  // `members` is by rank, and empty for one that is silent.
  void on_tick(std::span<const std::optional<Activities>> members, Duration passed,
               Patience patience);
  // Its work for the whole job has hung. A leader must call this for itself before its last
  // heartbeat, because its successor has not counted that time.
  void charge_service(uint64_t machine, NodeId node);
  // It has made the steps longer, by so much altogether. That cancels its credit. Even 0 s cost
  // the minimum, which grows each time, so that a machine cannot come and go without pause.
  void charge_slowdown(NodeId node, double seconds);

  // How much longer a node that is no member must wait.
  Duration wait_of(uint64_t machine, NodeId node, Instant now) const;
  // Whether that wait is for its failures, rather than for a machine that was merely too slow.
  bool bars(uint64_t machine, NodeId node, Instant now) const;
  std::string explain(const Member& node, Instant now) const;  // REQUIRES: bars()
  // A member that keeps costing more than it saves, by more than a warm-up could explain.
  std::optional<NodeId> member_to_dismiss() const;

  std::vector<Debt> debts(Instant now) const;  // of members, and of nodes that must wait
  void adopt(std::span<const Debt> debts, Instant now);

 private:
  using Key = std::pair<uint64_t, NodeId>;  // FailureDomain::machine first
  struct Account {
    double balance = kFirstCredit;
    Cost cause = Cost::change;
    bool has_ever_worked = false;
    double slowdowns = 0;  // what it has been charged for them
    double silences = 0;   // for how long the job has waited in them
    std::optional<Instant> left_at = {};
    // Of its latest process.
    uint64_t instance = 0;
    bool has_worked = false;
    double serving = 0;  // for how long the job has now waited for such work
    double share = 0, best_balance = 0, stall = 0, longest_stall = 0;

    // Once it is in debt, all that its latest process has lost counts, because the next try will
    // probably cost as much.
    double debt() const {
      const bool counts_loss = balance < 0 && cause != Cost::slowdown;
      return std::max(-balance, 0.0) + (counts_loss ? std::max(best_balance, 0.0) : 0);
    }
  };

  // Returns their ranks, which may be none.
  std::vector<size_t> awaited(std::span<const std::optional<Activities>> members,
                              Cost& cause) const;
  void credit(const Key& key, double seconds, Duration hang);

  const ClusterSabotage sabotage_;
  std::map<Key, Account> accounts_;
  std::vector<Key> members_;  // by rank
  std::set<Key> changed_;     // they have joined or gone, and the job has not progressed since
  bool has_steps_ = false;
};

}  // namespace hemiola
