// Runs whole jobs under random schedules. The seed decides which message arrives next, which worker
// is slow and which node crashes. With HEMIOLA_CLUSTER_SEED=n in the environment, a test replays
// only that seed and prints its log.
#include <gtest/gtest.h>

#include <cstdlib>
#include <iostream>

#include "hemiola/cluster/harness_test.h"
#include "hemiola/core/environment_for_test.h"

namespace hemiola {
namespace {

constexpr uint32_t kPasses = 2;

struct Job {
  explicit Job(uint64_t seed) : random(seed), harness(random_count(5), random_count(3)) {
    const uint32_t rows = random_count(5);
    const uint32_t columns = random_count(5);
    auto grid = std::make_shared<BlockPlan>();
    for (uint32_t b = 0; b < rows * columns; ++b) {
      grid->blocks.push_back({1, b / columns, b % columns});
    }
    plan = grid;
    fixed = random.chance(0.2);
    steps.resize(harness.workers());
  }

  uint32_t random_count(uint64_t most) { return static_cast<uint32_t>(1 + random.below(most)); }

  Random random;
  Harness harness;
  std::shared_ptr<const BlockPlan> plan;
  bool fixed = false;

  struct Step {
    bool begun = false;
    uint32_t pass = 0;
    bool reducing = false;
    bool finishing = false;
  };
  std::vector<Step> steps;  // by worker
};

// Posts the worker's next call if its last one has completed. In each pass a worker asks for blocks
// until none are left and then joins an all-reduce. After the last pass it finishes.
void advance_worker(Job& job, WorkerId worker) {
  Job::Step& step = job.steps[worker.value];
  if (step.finishing) return;
  if (step.begun) {
    ClusterCall* last = job.harness.completed(worker);
    if (!last) return;
    if (step.reducing) {
      step.reducing = false;
      const auto workers = static_cast<double>(job.harness.workers());
      EXPECT_EQ(static_cast<Reduce*>(last)->values.at(0), workers);
      ++step.pass;
    } else if (static_cast<NextBlock*>(last)->blocks.empty()) {
      auto reduce = std::make_unique<Reduce>();
      reduce->round = step.pass;
      reduce->values = {1, 0.1 * worker.value};
      step.reducing = true;
      job.harness.post(std::move(reduce), worker);
      return;
    }
  }
  step.begun = true;
  if (step.pass == kPasses) {
    step.finishing = true;
    job.harness.post(std::make_unique<Finish>(), worker);
    return;
  }
  auto next = std::make_unique<NextBlock>();
  next->pass = step.pass;
  next->seed = 3;
  next->max_blocks = 1 + (worker.value + step.pass) % 3;
  next->fixed = job.fixed;
  next->plan = job.plan;
  job.harness.post(std::move(next), worker);
}

using FaultInjector = std::function<void(Job&)>;  // called before each step

bool all_over(const Job& job, uint32_t nodes, std::optional<uint32_t> crashed_node) {
  for (uint32_t n = 0; n < nodes; ++n) {
    if (n != crashed_node && !job.harness.over(n)) return false;
  }
  return true;
}

// Runs the job until it has ended on all nodes except `crashed_node`.
void run_random_schedule(Job& job, const FaultInjector& inject_fault,
                         const std::optional<uint32_t>& crashed_node = {}) {
  const auto nodes = job.harness.nodes();
  job.harness.show_messages(true);
  std::vector<uint32_t> order(nodes);
  for (uint32_t n = 0; n < nodes; ++n) order[n] = n;
  shuffle(order, job.random);
  for (uint32_t n : order) {
    for (uint64_t i = job.random.below(4); i > 0; --i) job.harness.deliver_one(job.random);
    job.harness.start(n);
  }
  for (int i = 0; i < 20'000 && !all_over(job, nodes, crashed_node); ++i) {
    inject_fault(job);
    if (job.random.chance(0.3)) {
      const auto w = static_cast<uint32_t>(job.random.below(job.steps.size()));
      const uint32_t node = job.harness.node_of_worker(WorkerId{w});
      if (node != crashed_node && job.harness.started(node) && !job.harness.over(node)) {
        advance_worker(job, WorkerId{w});
      }
    } else if (!job.harness.deliver_one(job.random) || job.random.chance(0.02)) {
      job.harness.fire_next_timer();
    }
    if (!job.harness.violation().empty()) return;
  }
  EXPECT_TRUE(all_over(job, nodes, crashed_node)) << "the job did not end";
}

std::vector<uint64_t> seeds(uint64_t count) {
  if (const char* one = std::getenv("HEMIOLA_CLUSTER_SEED")) return {std::stoull(one)};
  std::vector<uint64_t> all(count);
  for (uint64_t s = 0; s < count; ++s) all[s] = test::first_seed() - 1 + s;
  return all;
}

// Returns true if this seed has failed, so that the caller can stop at the first such seed.
bool failed(Job& job, uint64_t seed) {
  if (std::getenv("HEMIOLA_CLUSTER_SEED")) std::cout << job.harness.take_log();
  EXPECT_EQ(job.harness.violation(), "");
  if (testing::Test::HasFailure()) {
    ADD_FAILURE() << "replay: HEMIOLA_CLUSTER_SEED=" << seed
                  << " cluster_test --gtest_filter=ClusterSweep.*";
  }
  return testing::Test::HasFailure();
}

TEST(ClusterSweep, Every_schedule_assigns_each_block_once_and_ends_successfully) {
  for (uint64_t seed : seeds(1500)) {
    Job job(seed);
    run_random_schedule(job, [](Job&) {});
    for (uint32_t n = 0; n < job.harness.nodes(); ++n) {
      EXPECT_TRUE(job.harness.over(n) && job.harness.over(n)->ok);
    }
    for (uint32_t pass = 0; pass < kPasses; ++pass) {
      const auto assigned = job.harness.invariants().assigned().find(pass);
      ASSERT_NE(assigned, job.harness.invariants().assigned().end());
      EXPECT_EQ(assigned->second.size(), job.plan->blocks.size());
    }
    if (failed(job, seed)) return;
  }
}

TEST(ClusterSweep,
     A_crash_at_any_moment_ends_all_nodes_and_with_one_reason_if_the_leader_survives) {
  size_t crashed = 0;
  for (uint64_t seed : seeds(1500)) {
    Job job(seed);
    const auto nodes = job.harness.nodes();
    if (nodes == 1) continue;
    const auto victim = static_cast<uint32_t>(job.random.below(nodes));
    std::optional<uint32_t> crashed_node;
    uint64_t steps_until_failure = job.random.below(200);
    const FaultInjector kill = [&](Job& j) {
      if (crashed_node || !j.harness.started(victim) || j.harness.over(victim) ||
          steps_until_failure-- > 0)
        return;
      crashed_node = victim;
      ++crashed;
      j.harness.lose(victim, "connection reset");
    };
    run_random_schedule(job, kill, crashed_node);
    if (crashed_node) {
      std::set<std::string> reasons;
      for (uint32_t n = 0; n < nodes; ++n) {
        if (n == *crashed_node || !job.harness.over(n)) continue;
        EXPECT_FALSE(job.harness.over(n)->reason.empty());
        reasons.insert(job.harness.over(n)->reason);
      }
      EXPECT_LE(reasons.size(), *crashed_node == 0 ? nodes : 1u) << *reasons.begin();
    }
    if (failed(job, seed)) return;
  }
  EXPECT_TRUE(crashed > 500 || std::getenv("HEMIOLA_CLUSTER_SEED")) << crashed;
}

TEST(ClusterSweep, A_worker_that_fails_at_any_moment_is_named_on_all_nodes) {
  for (uint64_t seed : seeds(1000)) {
    Job job(seed);
    const WorkerId worker{static_cast<uint32_t>(job.random.below(job.steps.size()))};
    const uint32_t node = job.harness.node_of_worker(worker);
    uint64_t steps_until_failure = job.random.below(100);
    bool has_failed = false;
    run_random_schedule(job, [&](Job& j) {
      if (has_failed || !j.harness.started(node) || j.harness.over(node) ||
          steps_until_failure-- > 0)
        return;
      if (j.steps[worker.value].finishing) return;
      has_failed = j.steps[worker.value].finishing = true;
      auto fail = std::make_unique<Fail>();
      fail->text = "boom";
      j.harness.post(std::move(fail), worker);
    });
    for (uint32_t n = 0; has_failed && n < job.harness.nodes(); ++n) {
      ASSERT_TRUE(job.harness.over(n));
      EXPECT_EQ(job.harness.over(n)->reason, "node " + std::to_string(node) + ", worker " +
                                                 std::to_string(worker.value) + ": boom");
    }
    if (failed(job, seed)) return;
  }
}

// For negative controls: runs 40 jobs whose messages `tamper` corrupts, and returns in how many of
// them the harness detects a violated invariant.
size_t caught(const std::function<void(Envelope&)>& tamper) {
  size_t caught = 0;
  for (uint64_t seed = 0; seed < 40; ++seed) {
    Job job(seed);
    job.harness.tamper(tamper);
    for (uint32_t n = 0; n < job.harness.nodes(); ++n) job.harness.options(n).workers = 1;
    job.steps.resize(job.harness.workers());
    job.fixed = false;
    job.harness.start_all();
    for (int i = 0; i < 2000 && job.harness.violation().empty(); ++i) {
      if (!job.harness.deliver_one(job.random)) job.harness.fire_next_timer();
      const WorkerId w{static_cast<uint32_t>(job.random.below(job.steps.size()))};
      const uint32_t node = job.harness.node_of_worker(w);
      if (job.harness.started(node) && !job.harness.over(node)) advance_worker(job, w);
    }
    caught += !job.harness.violation().empty();
  }
  return caught;
}

TEST(ClusterSweep, Control_a_block_that_is_assigned_twice_is_caught) {
  std::optional<uint32_t> last;
  EXPECT_GT(caught([&](Envelope& e) {
              if (e.kind != Kind::give_block) return;
              GiveBlock give = try_decode<GiveBlock>(e.body).value();
              if (give.blocks.empty()) return;
              if (last) give.blocks[0] = *last;
              last = give.blocks[0];
              e.body = encode(give);
            }),
            10u);
}

TEST(ClusterSweep, Control_two_memberships_of_one_generation_are_caught) {
  EXPECT_GT(caught([](Envelope& e) {
              if (e.kind != Kind::membership) return;
              Membership membership = try_decode<Membership>(e.body).value();
              membership.members.back().address += std::to_string(e.to.value);
              e.body = encode(membership);
            }),
            10u);
}

TEST(ClusterSweep, Control_a_start_before_all_are_connected_is_caught) {
  size_t caught_early = 0;
  for (uint64_t seed = 0; seed < 40; ++seed) {
    Job job(seed);
    job.harness.start_all();
    while (job.harness.deliver_one(job.random)) {
      const auto node = static_cast<uint32_t>(job.random.below(job.harness.nodes()));
      job.harness.inject(0, node, Kind::start, encode(Start{}));
    }
    caught_early += !job.harness.violation().empty();
  }
  EXPECT_GT(caught_early, 10u);
}

}  // namespace
}  // namespace hemiola
