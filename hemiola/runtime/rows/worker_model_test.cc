#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <limits>
#include <set>

#include "hemiola/runtime/programs_for_test.h"

namespace hemiola::runtime {
namespace {

TEST(Replicas, Replicas_learn_and_agree_under_every_scheme_with_a_failure) {
  uint64_t seed = 2000;
  for (const char* scheme :
       {"allreduce", "local(4)", "outer(2)", "gossip", "gossip(2)", "consensus", "backup_workers",
        "groups(2, 2)", "bsp", "ssp(3)", "diloco(4)"}) {
    for (uint64_t i = 0; i < seeds_each() / 4; ++i) {
      SCOPED_TRACE(std::string(scheme) + ", seed " + std::to_string(++seed));
      Config config = with_a_kill(seed, scheme);
      config.workers = 1;
      simulate(config, [&](hemiola::Run& run) {
        std::vector<float> x(300, 5);
        run.replica("x", x);
        for ([[maybe_unused]] const int epoch : run.epochs(3)) {
          for (const Examples block : run.blocks(400, 2)) {
            for (float& value : x) value -= 0.1f * (value - (block[0] % 4 ? 0.9f : 1.1f));
          }
        }
        const auto sums = run.sum({1, x[299]});
        EXPECT_EQ(sums[1], sums[0] * x[299]);
        EXPECT_NEAR(x[299], 1, 0.3);
        run.finish();
      });
    }
  }
}

TEST(Replicas, Tables_stay_on_the_parameter_server_while_a_replica_is_averaged) {
  uint64_t seed = 3000;
  for (const char* scheme : {"allreduce", "diloco(4)", "gossip", "groups", "backup_workers"}) {
    for (uint64_t i = 0; i < seeds_each() / 4; ++i) {
      SCOPED_TRACE(std::string(scheme) + ", seed " + std::to_string(++seed));
      simulate(with_a_kill(seed, scheme), [&](hemiola::Run& run) {
        const Table visits = run.table("visits", {.dim = 1});
        std::vector<float> x(300, 5);
        run.replica("x", x);
        for ([[maybe_unused]] const int epoch : run.epochs(3)) {
          for (const Examples block : run.blocks(400, 2)) {
            for (float& value : x) value -= 0.1f * (value - 1);
            visits.push({static_cast<int64_t>(block[0])}, {1});
          }
          // If the table were averaged, a visit would count only as a fraction. After a failure it
          // may count twice.
          for (int64_t key = 0; key < 400; key += 38)
            EXPECT_GE(visits.pull({key})[0][0], epoch + 1);
        }
        EXPECT_NEAR(x[299], 1, 0.3);
        run.finish();
      });
    }
  }
}

TEST(Replicas, An_edit_of_a_replica_counts_once_when_a_node_is_replaced) {
  for (const char* scheme : {"gossip", "diloco(2)"}) {
    for (int tenths = 1; tenths < 12; ++tenths) {
      const Simulation faults{.ns_per_example = 1e6,
                              .kills = {{1, tenths * 0.1}},
                              .restarts = {{1, tenths * 0.1 + 0.03}}};
      simulate(silent({.nodes = 3, .scheme = scheme, .simulation = faults}),
               [&](hemiola::Run& run) {
                 std::vector<float> x(1);
                 run.replica("x", x);
                 for ([[maybe_unused]] const int epoch : run.epochs(20)) {
                   x[0] += 100;
                   run.barrier();
                   run.step(100);
                   run.step(1);
                 }
                 EXPECT_NEAR(x[0], 2000, 1) << scheme << ", " << tenths;
                 run.finish();
               });
    }
  }
}

TEST(Replicas, An_evaluation_does_not_move_a_replica_or_count_as_training) {
  simulate(silent({.nodes = 2, .scheme = "diloco(2)"}), [](hemiola::Run& run) {
    std::vector<float> x(1);
    run.replica("x", x);
    for ([[maybe_unused]] const int epoch : run.epochs(1)) {
      for ([[maybe_unused]] const Examples block : run.blocks(40, 1)) x[0] += 1;
      const float trained = x[0];
      for ([[maybe_unused]] const Examples block : run.blocks(30, 1)) EXPECT_EQ(x[0], trained);
    }
    EXPECT_EQ(run.history().back().samples, 40u);
    run.finish();
  });
}

// The value decays like a running variance of tiny inputs. Steps are much faster than messages, so
// if the workers' changes of their outdated copies were added up, the sum would be negative.
TEST(Replicas, Statistics_of_a_replica_in_a_table_stay_within_the_range_of_the_workers_values) {
  for (const size_t statistics : {0, 1}) {
    float lowest = 1;
    std::set<float> results;
    simulate(silent({.nodes = 3, .scheme = "async"}), [&](hemiola::Run& run) {
      std::vector<float> values = {0, 1};
      run.replica("model", values, statistics);
      for (int step = 0; step < 50; ++step) {
        values[0] += 1;
        values[1] /= 2;
        run.step(1);
        lowest = std::min(lowest, values[1]);
      }
      run.barrier();
      EXPECT_NEAR(values[0], 50, 1e-3);
      results.insert(values[1]);
      lowest = std::min(lowest, values[1]);
      run.finish();
    });
    EXPECT_EQ(results.size(), 1U);
    const float rounding = 1e-6F;  // of the differences from the initial value 1
    EXPECT_EQ(lowest > -rounding, statistics > 0)
        << "without statistics, it is the negative control";
  }
}

TEST(Replicas, Averaging_leaves_constant_statistics_of_a_replica_unchanged) {
  simulate(silent({.nodes = 3, .workers = 2, .scheme = "gossip"}), [](hemiola::Run& run) {
    const std::vector<float> initial = {0, std::numeric_limits<float>::lowest(), 0.1f};
    std::vector<float> x = initial;
    run.replica("x", x, 2);
    run.barrier();
    x[0] = static_cast<float>(run.id());
    run.barrier();
    EXPECT_EQ(x, (std::vector<float>{2.5f, initial[1], initial[2]}));
    run.finish();
  });
}

// Runs `program` many times, and kills one node in each run, at times that cover the whole job. In
// every second run, the node is restarted.
void with_kills_at_all_times(const std::function<void(hemiola::Run&)>& program) {
  constexpr uint32_t kRuns = 300;
  Config config = silent({.nodes = 3, .scheme = "ssp(3)", .simulation = {.ns_per_example = 1e5}});
  const double duration = simulate(config, program).seconds;
  for (uint32_t i = 0; i < kRuns && !testing::Test::HasFailure(); ++i) {
    const double at = duration * i / kRuns;
    SCOPED_TRACE(testing::Message() << "node " << i % 3 << " is killed at " << at);
    config.simulation.kills = {{i % 3, at}};
    config.simulation.restarts.clear();
    if (i % 2 == 0) config.simulation.restarts = {{i % 3, at + 1e-4}};
    simulate(config, program);
  }
}

TEST(Replicas, A_change_that_all_workers_make_to_a_replica_counts_once_whenever_a_node_fails) {
  const auto program = [](hemiola::Run& run) {
    std::vector<float> x = {8};
    run.replica("x", x);
    run.barrier();
    run.spend(3e-4 * run.id());  // the workers arrive one after the other
    x[0] /= 2;
    run.barrier();
    EXPECT_NEAR(x[0], 4, 1e-5);
    run.finish();
  };
  with_kills_at_all_times(program);
}

// The mean of the changes of any two or three workers is between -1.5 and 1.5. The replica has rows
// on all nodes.
TEST(Replicas, The_change_of_every_surviving_worker_counts_in_the_mean_of_a_replica) {
  const auto program = [](hemiola::Run& run) {
    std::vector<float> x(100'000);
    run.replica("x", x);
    run.barrier();
    const std::array<float, 3> changes = {3, -3, 0};
    std::ranges::fill(x, changes.at(static_cast<size_t>(run.id())));
    if (run.workers() < 3) std::ranges::fill(x, 0);  // a node has failed already
    run.barrier();
    const auto [lowest, highest] = std::ranges::minmax(x);
    EXPECT_NEAR(lowest, highest, 1e-5);
    EXPECT_LT(std::abs(highest), 1.6) << "3 or -3 is the change of a single worker";
    run.finish();
  };
  with_kills_at_all_times(program);
}

// Every step sets the statistic to the same value. A replacement may take no step at all.
TEST(Replicas, The_statistics_of_a_replica_are_those_of_the_workers_that_have_trained) {
  const auto program = [](hemiola::Run& run) {
    std::vector<float> x = {0, 1};
    run.replica("x", x, 1);
    for (const Examples block : run.blocks(12, 2)) {
      x[1] = 0.03F;
      run.step(block.size() * (1 + 5 * static_cast<size_t>(run.id())));
    }
    EXPECT_NEAR(x[1], 0.03, 1e-5);
    run.finish();
  };
  with_kills_at_all_times(program);
}

TEST(Replicas, A_warm_start_takes_the_saved_statistics_although_its_first_step_has_changed_them) {
  float result = 0;
  const auto work = [&](hemiola::Run& run) {
    std::vector<float> values = {0, 1};
    run.replica("model", values, /*statistics=*/1);
    values[1] /= 8;
    run.step();
    run.barrier();
    result = values[1];
    run.finish();
  };
  const test::TempFolder first, second;
  simulate(in_folder(first, {.nodes = 2}), work);
  EXPECT_EQ(result, 0.125);
  Config warm = in_folder(second, {.nodes = 2});
  warm.resume = in_folder(first).folder + "/model";
  simulate(warm, work);
  EXPECT_EQ(result, 0.125);
}

TEST(Replicas, Replicas_are_part_of_checkpoints_and_of_the_model) {
  for (const Config& job : std::vector<Config>{{},
                                               {.workers = 2},
                                               {.scheme = "allreduce"},
                                               {.nodes = 2, .scheme = "bsp"},
                                               {.nodes = 2, .scheme = "allreduce"},
                                               {.nodes = 4, .scheme = "local(2)"}}) {
    SCOPED_TRACE(job.scheme + " on " + std::to_string(job.nodes));
    const test::TempFolder folder;
    bool fails = true;
    const auto work = [&](hemiola::Run& run) {
      std::vector<float> x(300, 1);
      run.replica("x", x);
      for (const int epoch : run.epochs(4)) {
        for (float& value : x) value += 8;
        run.step();
        if (epoch == 1) run.checkpoint();
        if (epoch == 2 && fails) throw Error("enough");
      }
      EXPECT_EQ(x, std::vector<float>(300, 33));
      run.finish();
    };
    expect_error("enough", [&] { simulate(in_folder(folder, job), work); });
    fails = false;
    simulate(resuming(in_folder(folder, job)), work);
    EXPECT_EQ(saved_values(folder, "x").at(299), 33);
  }
}

TEST(Replicas, A_resumed_run_does_not_repeat_an_edit_of_a_replica_before_its_loop) {
  for (const char* scheme : {"ssp(3)", "gossip"}) {
    const test::TempFolder folder;
    Config config = in_folder(folder, {.nodes = 2, .scheme = scheme});
    for (const int epochs : {2, 4}) {
      simulate(config, [&](hemiola::Run& run) {
        std::vector<float> x(1);
        run.replica("x", x);
        run.barrier();
        x[0] += 100;
        for ([[maybe_unused]] const int epoch : run.epochs(epochs)) run.step();
        EXPECT_EQ(x[0], 100) << scheme;
        run.finish();
      });
      config = resuming(config);
    }
  }
}

TEST(Replicas, A_change_that_all_workers_make_to_a_replica_as_they_start_or_resume_counts_once) {
  const test::TempFolder folder;
  Config config = in_folder(folder, {.nodes = 2, .workers = 2, .scheme = "ssp(3)"});
  for (const int epochs : {1, 2}) {
    simulate(config, [&](hemiola::Run& run) {
      std::vector<float> x(1, 1);
      run.replica("x", x);
      for ([[maybe_unused]] const int epoch : run.epochs(epochs)) x[0] /= 2;
      EXPECT_EQ(x[0], std::pow(0.5, epochs));
      run.finish();
    });
    config = resuming(config);
  }
}

TEST(Replicas, A_replacement_continues_with_the_replica_of_the_others) {
  for_each_kill({"allreduce", "local(4)", "bsp"}, seeds_each() / 2, 1, [](const Config& config) {
    simulate(config, [](hemiola::Run& run) {
      std::vector<float> x(3);
      run.replica("x", x);
      for ([[maybe_unused]] const int epoch : run.epochs(20)) {
        x[0] += 1;
        run.step(100 / run.workers());
      }
      const double own = x[0];
      const auto sums = run.sum({1, own});
      EXPECT_EQ(sums[1], sums[0] * x[0]);
      EXPECT_NEAR(x[0], 20, 1.01);  // an interrupted iteration may count in part
      run.finish();
    });
  });
}

}  // namespace
}  // namespace hemiola::runtime
