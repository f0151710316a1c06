// Starts of jobs whose nodes are slow, hang or are lost, under a model of the launcher.
#include <gtest/gtest.h>

#include <algorithm>
#include <ranges>

#include "hemiola/cluster/harness_test.h"
#include "hemiola/core/environment_for_test.h"

namespace hemiola {
namespace {

class RandomStart {
 public:
  RandomStart(uint64_t seed, ClusterSabotage sabotage) : random_(seed) {
    const double typical = random_.uniform(1, 40);
    for (uint32_t n = 0; n < nodes_; ++n) {
      ClusterOptions& options = harness_.options(n);
      options.survives_failures = options.loads_data_first = options.admits_on_request = true;
      options.nodes = min_nodes_;  // the other machines have connected a moment later
      options.min_nodes = min_nodes_;
      options.max_nodes = nodes_;
      options.sabotage = sabotage;
      Process& p = processes_.emplace_back();
      p.joins = typical * random_.uniform(0.5, 1);
      p.ready = p.joins + typical * random_.uniform(0, random_.chance(0.3) ? 5 : 0.5);
      options.age_of_process = seconds(p.joins);
    }
    for (uint32_t faults = random_.below(nodes_ - min_nodes_ + 1); faults > 0; --faults) {
      Process& p = processes_[random_.below(nodes_)];
      const uint64_t fault = random_.below(3);
      if (fault == 0) p.joins = kNever;
      if (fault == 1) p.lost = std::min(p.ready, 100.0) * random_.uniform(0, 0.99);
      p.ready = kNever;
    }
  }

  // Returns the first violation, or "".
  std::string run() {
    std::vector<double> ready;
    for (const Process& p : processes_) ready.push_back(p.ready);
    std::ranges::sort(ready);
    const double enough = ready[min_nodes_ - 1], limit = enough + std::max(enough, 10.0);
    double all = 0;  // are ready or known to be lost
    for (const Process& p : processes_) all = std::max(all, std::min(p.ready, p.lost));

    for (; harness_.stored().size() == 1; now_ += kTick) {
      if (now_ > std::min(all, limit) + kSlack) return "the job has waited too long";
      act();
    }
    harness_.advance(seconds(1));
    const Membership first = harness_.stored()[1];
    for (uint32_t n = 0; n < nodes_; ++n) {
      const Process& p = processes_[n];
      if (first.has(NodeId{n}) && (p.ready > now_ || !harness_.started(n))) return "a false start";
      if (!first.has(NodeId{n}) && p.ready < limit - kTick) return "a node was not waited for";
    }
    for (const double end = now_ + 300; now_ < end; now_ += kTick) act();
    for (uint32_t n = 0; n < nodes_; ++n) {
      if (processes_[n].ready == kNever || first.has(NodeId{n})) continue;
      if (harness_.over(n) || !harness_.links(n).contains(first.members[0].node.value))
        return "a late node cannot join";
    }
    return "";
  }

 private:
  static constexpr double kNever = 1e9, kTick = 0.5, kWaitForFounder = 5;
  static constexpr double kSlack = kWaitForFounder + 4 * kTick;

  struct Process {
    double joins = 0, ready = 0, lost = kNever;
  };

  bool is_due(double time) const { return time <= now_ && now_ < time + kTick; }

  void act() {
    const Process& founder = processes_[founder_];
    for (uint32_t n = 0; n < nodes_; ++n) {
      const Process& p = processes_[n];
      if (is_due(p.lost) && p.joins < p.lost) harness_.lose(n, "killed");
      if (p.lost <= now_) continue;
      const bool founder_is_late = now_ < founder.joins && now_ >= p.joins + kWaitForFounder;
      if (p.joins <= now_ && (founder.lost <= now_ || founder_is_late)) founder_ = n;
    }
    Membership started{.members = {{NodeId{founder_}, harness_.options(founder_).address}}};
    for (uint32_t n = 0; n < nodes_; ++n) {
      if (n != founder_ && processes_[n].lost > now_)
        started.members.push_back({NodeId{n}, harness_.options(n).address});
    }
    harness_.list_started(started);
    for (uint32_t n = 0; n < nodes_; ++n) {
      const Process& p = processes_[n];
      if (is_due(p.joins) && p.lost > now_) harness_.start(n);
      if (is_due(p.ready)) harness_.prepare(n, "");
    }
    harness_.advance(seconds(kTick));
    harness_.take_log();
  }

  Random random_;
  const uint32_t nodes_ = 2 + static_cast<uint32_t>(random_.below(4));
  const uint32_t min_nodes_ = 1 + static_cast<uint32_t>(random_.below(nodes_));
  Harness harness_{nodes_, 1};
  std::vector<Process> processes_;
  uint32_t founder_ = 0;
  double now_ = 0;
};

TEST(StartGate, A_job_waits_for_its_nodes_as_long_again_as_the_first_took_and_loses_none) {
  for (uint64_t n = 0; n < (test::all_seeds() ? 1000 : 50); ++n) {
    const uint64_t seed = test::first_seed() + n;
    ASSERT_EQ(RandomStart(seed, ClusterSabotage::none).run(), "") << "HEMIOLA_FIRST_SEED=" << seed;
  }
}

TEST(StartGate, The_oracle_notices_a_wait_that_is_too_long_or_too_short) {
  const auto finds = [](ClusterSabotage sabotage, const std::string& flaw) {
    return std::ranges::any_of(std::views::iota(0u, 50u), [&](uint64_t seed) {
      return RandomStart(seed, sabotage).run() == flaw;
    });
  };
  EXPECT_TRUE(finds(ClusterSabotage::begins_only_with_all, "the job has waited too long"));
  EXPECT_TRUE(finds(ClusterSabotage::begins_at_once, "a node was not waited for"));
}

}  // namespace
}  // namespace hemiola
