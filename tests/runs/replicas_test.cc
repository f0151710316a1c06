// What the averaging schemes promise, checked through the public API at both of its levels.
//
// In the first epoch every step adds random numbers to the worker's replica, and the test keeps
// their sum. In the second epoch the steps change nothing, so the replicas must converge. If
// averaging keeps the sum over all replicas, they meet at that sum divided by the number of
// workers, and every replica must also have that value after each epoch. Each check also runs with
// links that are delayed or cut and with nodes that freeze. tests/averaging checks what a program
// cannot see, such as the weights of a round and the messages.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/run.h"
#include "tests/runs/table_conditions.h"
#include "tests/support/largest_error.h"
#include "tests/support/seeds.h"

namespace hemiola {
namespace {

constexpr uint32_t kWorkers = 4, kValues = 8, kStepsPerBlock = 4;
constexpr uint32_t kBlocks[] = {20, 200};  // in the first and the second epoch
// Small enough that "merge" never clips the sum of the changes.
constexpr double kLargestChange = 0.01;
// A single change that is lost or doubled moves the mean by far more than this.
constexpr double kTolerance = kLargestChange / 1000;

using Values = std::array<float, kValues>;

enum class ApiLevel { copying, zero_copy };
constexpr ApiLevel kLevels[] = {ApiLevel::copying, ApiLevel::zero_copy};

struct Job {
  std::string scheme;
  ApiLevel level{};
  uint64_t seed = 1;
  bool faults = false;
  std::vector<std::string> settings = {};
  uint32_t nodes = kWorkers, workers_per_node = 1;
  double slowest_speed = 0.5;  // of one node, so the workers take different numbers of steps
  // Whether a step moves the values towards a target of the worker, instead of adding noise. The
  // result then depends on when and with whom the worker has averaged.
  bool descends = false;
  bool loses_connections = false;  // in addition to the other faults

  Job with(std::string setting) const {
    Job job = *this;
    job.settings.push_back(std::move(setting));
    return job;
  }
  std::string text() const {
    std::string all =
        fmt::format("{}, level {}, {} x {} workers, {} faults", scheme, static_cast<int>(level),
                    nodes, workers_per_node, faults ? "with" : "no");
    for (const std::string& setting : settings) all += ", " + setting;
    return all + "\n" + replay(seed);
  }
};

// The jobs of each scheme at both levels, with and without faults.
std::vector<Job> jobs_of(const std::vector<std::string>& schemes, Seeds all_seeds) {
  std::vector<Job> jobs;
  for (const uint64_t seed : all_seeds) {
    for (const std::string& scheme : schemes) {
      for (const ApiLevel level : kLevels) {
        for (const bool faults : {false, true}) jobs.push_back({scheme, level, seed, faults});
      }
    }
  }
  return jobs;
}

const std::vector<std::string> kAllSchemes = {"allreduce", "local(4)",      "outer(2)",
                                              "merge",     "gossip",        "groups(2, 2)",
                                              "consensus", "backup_workers"};

float descent(uint32_t worker, uint32_t i, float value) {
  return 0.01f * (static_cast<float>(worker + i) / 10 - value);
}

// What the workers of a job have added and seen. Only one of them runs at a time.
struct Observations {
  // The largest distance of a value from the sum of all changes, divided by `divisor`.
  double error_of(const std::vector<Values>& replicas, double divisor = kWorkers) const {
    double error = 0;
    for (const Values& values : replicas) {
      for (uint32_t i = 0; i < kValues; ++i) {
        error = test::larger_error(error, std::abs(values[i] - sum[i] / divisor));
      }
    }
    return error;
  }

  // Whether all workers began with the same bits in every step whose number is a multiple of
  // `period`.
  bool agree_every(uint32_t period) const {
    return std::ranges::all_of(by_step, [&](const auto& step) {
      return step.first % period != 0 || are_equal(step.second);
    });
  }

  static bool are_equal(const std::vector<Values>& all) {
    return std::ranges::count(all, all.at(0)) == std::ssize(all);
  }

  // Synchronous rounds over tables leave out the workers that have no block left, so the changes of
  // the others weigh more.
  void weigh_by_active_workers() {
    sum = {};
    for (const auto& [step, changes] : sum_by_step) {
      const double weight = kWorkers / static_cast<double>(by_step[step].size());
      for (uint32_t i = 0; i < kValues; ++i) sum[i] += weight * changes[i];
    }
  }

  std::array<double, kValues> sum{};
  std::map<uint32_t, std::array<double, kValues>> sum_by_step;
  std::map<uint32_t, std::vector<Values>> by_step;  // in the first epoch
  std::vector<Values> in_last_step{kWorkers};       // by worker
  std::vector<Values> after_epoch[2];
  std::vector<int> finishers;              // a lost connection may remove a node
  std::array<uint32_t, kWorkers> steps{};  // by worker, in the first epoch
};

void change_then_only_average(Run& run, const Job& job, Observations& seen) {
  const ApiLevel level = job.level;
  Values replica{};
  std::optional<Table> table;
  if (level == ApiLevel::copying) run.replica("values", replica);
  if (level == ApiLevel::zero_copy) table = run.table("values", {.rows = 1, .dim = kValues});
  run.describe(
      {.examples = kBlocks[0] * kStepsPerBlock, .merge = {.rule = MergePlan::Rule::short_sum}});
  Random random(mix(job.seed, run.id()));
  for (const int epoch : run.epochs(2)) {
    const auto compute = [&](float* values) {
      std::copy_n(values, kValues, seen.in_last_step[run.id()].begin());
      if (epoch > 0) return;
      seen.by_step[seen.steps[run.id()]++].push_back(seen.in_last_step[run.id()]);
      for (uint32_t i = 0; i < kValues; ++i) {
        const auto noise = static_cast<float>(random.uniform(-kLargestChange, kLargestChange));
        const float change = job.descends ? descent(run.id(), i, values[i]) : noise;
        values[i] += change;
        seen.sum[i] += change;
        seen.sum_by_step[seen.steps[run.id()] - 1][i] += change;
      }
    };
    if (level == ApiLevel::copying) {
      for (const Examples block : run.blocks(kBlocks[epoch] * kStepsPerBlock, kStepsPerBlock)) {
        for (size_t i = 0; i < block.size(); ++i) {
          compute(replica.data());
          run.step(1);
        }
      }
    } else {
      const BlockPlan plan{std::vector<BlockSpec>(kBlocks[epoch], {.examples = kStepsPerBlock})};
      run.for_each_block(plan, [&](Block& block) {
        for (uint32_t i = 0; i < kStepsPerBlock; ++i) {
          const Key key{0};
          float* row = nullptr;
          block.parameters().rows(table->id(), {&key, 1}, Access::write, {&row, 1});
          compute(row);
          block.parameters().step(1);
        }
      });
      std::ranges::copy(table->values(), replica.begin());
    }
    seen.after_epoch[epoch].push_back(replica);
    run.barrier();
  }
  seen.finishers.push_back(run.id());
  run.finish();
}

// Throws if the job fails or gets stuck.
Observations observe(const Job& job) {
  Config config{.nodes = static_cast<int>(job.nodes),
                .workers = static_cast<int>(job.workers_per_node),
                .scheme = job.scheme,
                .seed = job.seed,
                .settings = job.settings,
                .writes_files = false,
                .output = {.quiet = true, .log = nullptr},
                .simulation = {.ns_per_example = 1e6,
                               .jitter = 100e-6,
                               .speeds = std::vector<double>(job.nodes, 1),
                               .spread = 0.3}};
  config.simulation.speeds[job.seed % job.nodes] = job.slowest_speed;
  Observations seen;
  const test::TableConditions conditions{.faults = job.faults,
                                         .loses_connections = job.loses_connections};
  conditions.simulate(config, [&](Run& run) { change_then_only_average(run, job, seen); });
  const bool is_synchronous = job.scheme == "allreduce" || job.scheme.starts_with("local");
  if (is_synchronous && job.level == ApiLevel::zero_copy) seen.weigh_by_active_workers();
  return seen;
}

void expect_mean_after_each_epoch(const Observations& seen) {
  for (const std::vector<Values>& shown : seen.after_epoch) {
    EXPECT_LT(seen.error_of(shown), kTolerance);
    EXPECT_TRUE(Observations::are_equal(shown));
  }
}

void expect_near(const Values& found, const Values& expected) {
  for (uint32_t i = 0; i < kValues; ++i) EXPECT_NEAR(found[i], expected[i], kTolerance);
}

// "outer" is missing because its momentum changes the sum on purpose.
TEST(Replicas, Averaging_keeps_the_sum_and_all_replicas_converge_to_the_mean) {
  for (Job job : jobs_of({"allreduce", "local(4)", "groups(2, 2)", "groups(4, 2)", "gossip",
                          "gossip(2)", "consensus", "backup_workers"},
                         seeds(2, 8))) {
    if (job.seed % 2 == 0 && job.faults) job.nodes = job.workers_per_node = 2;
    SCOPED_TRACE(job.text());
    const Observations seen = observe(job);
    expect_mean_after_each_epoch(seen);
    EXPECT_LT(seen.error_of(seen.in_last_step), kTolerance);
  }
}

TEST(Replicas, Schemes_on_a_graph_keep_the_sum_on_any_graph_and_with_any_codec) {
  const char* const topologies[] = {"ring", "star", "tree", "complete"};
  const char* const codecs[] = {"bf16", "quantise(4)", "topk(0.25)", "quantise(2)"};
  for (Job job : jobs_of({"groups(2, 2)", "gossip", "consensus", "backup_workers"}, seeds(2, 8))) {
    // The scheme "groups" needs a precise codec, and has no topology.
    const bool is_groups = job.scheme.starts_with("groups");
    job = job.with(fmt::format("sync.compress={}", codecs[job.seed % (is_groups ? 2 : 4)]));
    if (!is_groups) {
      job = job.with(fmt::format("sync.topology={}", topologies[(job.seed + job.seed / 4) % 4]));
    }
    SCOPED_TRACE(job.text());
    const Observations seen = observe(job);
    expect_mean_after_each_epoch(seen);
    // Under a lossy codec the replicas converge more slowly.
    EXPECT_LT(seen.error_of(seen.in_last_step), kLargestChange / 4);
  }
}

// A lost connection begins a new generation, which discards the exchanges in flight. The sum is
// then no longer exact, but the job must finish, and the replicas must still agree.
TEST(Replicas, After_lost_connections_all_workers_still_agree) {
  for (Job job : jobs_of(kAllSchemes, seeds(2, 8))) {
    if (!job.faults) continue;
    job.loses_connections = true;
    SCOPED_TRACE(job.text());
    const Observations seen = observe(job);
    for (const auto& shown : seen.after_epoch) EXPECT_TRUE(Observations::are_equal(shown));
    for (const int w : seen.finishers) expect_near(seen.in_last_step[w], seen.after_epoch[1].at(0));
  }
}

// The program's merge rule sums the changes instead of averaging them. They are sent as 16-bit
// floats, so the tolerance is larger.
TEST(Replicas, Under_merge_each_change_reaches_each_node_once) {
  for (const Job& job : jobs_of({"merge"}, seeds(2, 8))) {
    SCOPED_TRACE(job.text());
    const Observations seen = observe(job);
    for (const std::vector<Values>& shown : seen.after_epoch) {
      EXPECT_LT(seen.error_of(shown, 1), kLargestChange / 10);
      EXPECT_TRUE(Observations::are_equal(shown));
    }
  }
}

TEST(Replicas, Replicas_are_bit_identical_after_a_round_of_all_workers_with_any_codec) {
  const std::pair<const char*, uint32_t> schemes[] = {
      {"allreduce", 1}, {"local(4)", 4}, {"outer(2)", 2}};
  for (const auto& [scheme, period] : schemes) {
    for (const Job& plain : jobs_of({scheme}, seeds(2, 8))) {
      for (const std::string codec : {"none", "bf16", "quantise(4)", "topk(0.25)"}) {
        const Job job = plain.with("sync.compress=" + codec);
        EXPECT_TRUE(observe(job).agree_every(period)) << job.text();
      }
    }
  }
}

TEST(Replicas, The_same_seed_gives_the_same_bits) {
  for (Job job : jobs_of(kAllSchemes, seeds(1, 2))) {
    job.descends = true;
    EXPECT_EQ(observe(job).by_step, observe(job).by_step) << job.text();
  }
}

// sync.strict gives each worker fixed blocks, so nothing but the protocol could depend on timing.
TEST(Replicas, The_result_of_a_strict_synchronous_scheme_does_not_depend_on_faults_or_speeds) {
  for (Job job : jobs_of({"allreduce", "local(4)", "outer(2)"}, seeds(1, 4))) {
    job.descends = true;
    job = job.with("sync.strict=true");
    Job fault_free = job;
    fault_free.faults = false, fault_free.slowest_speed = 1;
    EXPECT_EQ(observe(job).after_epoch[1], observe(fault_free).after_epoch[1]) << job.text();
  }
}

TEST(Replicas, Schemes_that_take_the_exact_mean_descend_along_the_mean_gradient) {
  Values expected{};
  for (uint32_t step = 0; step < 4; ++step) {
    for (uint32_t i = 0; i < kValues; ++i) {
      float change = 0;
      for (uint32_t w = 0; w < kWorkers; ++w) change += descent(w, i, expected[i]);
      expected[i] += change / kWorkers;
    }
  }
  const std::pair<const char*, std::vector<std::string>> schemes[] = {
      {"allreduce", {}},
      {"outer(1)", {"sync.outer_rate=1", "sync.outer_momentum=0"}},
      {"groups(4, 4)", {}},
      {"consensus", {"sync.topology=complete"}}};
  for (const auto& [scheme, settings] : schemes) {
    for (Job job : jobs_of({scheme}, seeds(1, 4))) {
      job.descends = true, job.settings = settings;
      SCOPED_TRACE(job.text());
      const Observations seen = observe(job);
      for (const Values& values : seen.by_step.at(4)) expect_near(values, expected);
    }
  }
}

TEST(Replicas, One_worker_descends_as_if_nothing_were_averaged) {
  Values expected{};
  for (uint32_t step = 0; step < kBlocks[0] * kStepsPerBlock; ++step) {
    for (uint32_t i = 0; i < kValues; ++i) expected[i] += descent(0, i, expected[i]);
  }
  for (Job job : jobs_of(kAllSchemes, seeds(1, 1))) {
    // These schemes modify the updates.
    if (job.scheme.starts_with("outer") || job.scheme == "merge") continue;
    job.descends = true, job.nodes = 1;
    SCOPED_TRACE(job.text());
    expect_near(observe(job).after_epoch[0].at(0), expected);
  }
}

// Returns the number of first-epoch steps of a worker that is eight times as slow as the others. An
// equal share would be 20.
uint32_t steps_of_straggler(Job job) {
  job.slowest_speed = 0.125;
  return observe(job).steps[job.seed % kWorkers];
}

TEST(Replicas, Asynchronous_schemes_leave_less_work_to_a_straggler) {
  for (const Job& job : jobs_of({"gossip", "merge", "groups(4, 2)"}, seeds(2, 8))) {
    EXPECT_LE(steps_of_straggler(job), 12u) << job.text();
  }
}

// The negative controls.
TEST(Replicas, The_checks_fail_for_schemes_with_weaker_guarantees) {
  for (const ApiLevel level : kLevels) {
    const Observations with_momentum = observe({"outer(2)", level});
    EXPECT_TRUE(Observations::are_equal(with_momentum.after_epoch[1]));
    EXPECT_GT(with_momentum.error_of(with_momentum.after_epoch[1]), kTolerance);
    const Observations rarely_averaged = observe({"local(1000)", level});
    EXPECT_FALSE(rarely_averaged.agree_every(4));
    const Observations averaged = observe({"gossip", level});
    EXPECT_FALSE(averaged.agree_every(1));
    EXPECT_GT(averaged.error_of(averaged.after_epoch[0], 1), kLargestChange / 10);
    EXPECT_GT(averaged.error_of(averaged.by_step.at(8)), kTolerance);
    EXPECT_GT(steps_of_straggler({"allreduce", level}), 12u);
    // Gossip depends on timing, so this also shows that the faults have an effect.
    EXPECT_NE(averaged.by_step, observe({"gossip", level, 1, /*faults=*/true}).by_step);
  }
}

// A worker that is ahead must not push its change before a slower one has read the replica, or the
// slower one would apply its own change on top of a part of the other's.
TEST(Replicas, A_change_that_all_workers_make_between_collective_operations_counts_once) {
  for (const std::string scheme : {"bsp", "ssp(3)", "async"}) {
    const Config config{.nodes = 4,
                        .scheme = scheme,
                        .writes_files = false,
                        .output = {.quiet = true, .log = nullptr}};
    simulate(config, [&](hemiola::Run& run) {
      std::vector<float> values(kValues, 1);
      run.replica("values", values);
      float expected = 1;
      const auto check_and_halve = [&] {
        EXPECT_EQ(values[0], expected) << scheme;
        for (float& value : values) value /= 2;
        expected /= 2;
      };
      for (int round = 0; round < 3; ++round) {
        run.barrier();
        check_and_halve();
        for ([[maybe_unused]] const auto block : run.blocks(8, 1)) continue;
        check_and_halve();
      }
      run.finish();
    });
  }
}

// A worker that is ahead pushes its change with its first step. A slower worker must still get the
// values of the operation that it is leaving.
TEST(Replicas, All_workers_leave_an_operation_with_equal_replicas_although_some_train_on) {
  for (const std::string scheme : {"bsp", "ssp(3)", "async"}) {
    for (uint64_t seed = 1; seed <= 4; ++seed) {
      const Config config{.nodes = 4,
                          .scheme = scheme,
                          .seed = seed,
                          .writes_files = false,
                          .output = {.quiet = true, .log = nullptr}};
      std::map<int, float> first_seen;  // by the number of the operation
      simulate(config, [&](hemiola::Run& run) {
        std::vector<float> values(kValues, 1);
        run.replica("values", values);
        int operation = 0;
        const auto check_and_train = [&] {
          const float expected = first_seen.try_emplace(operation++, values[0]).first->second;
          EXPECT_EQ(values[0], expected) << scheme << ", operation " << operation;
          for (float& value : values) value += 1;
          run.step();
          run.barrier();
        };
        const BlockPlan plan{.blocks = std::vector<BlockSpec>(8, {.examples = 1})};
        for (int round = 0; round < 3; ++round) {
          run.barrier();
          check_and_train();
          for ([[maybe_unused]] const auto block : run.blocks(8, 1)) continue;
          check_and_train();
          run.for_each_block(plan, [](Block&) {});
          check_and_train();
        }
        run.finish();
      });
    }
  }
}

}  // namespace
}  // namespace hemiola
