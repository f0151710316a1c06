// Tests the tables and samplers of a user program in the simulator.
#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <numeric>
#include <set>

#include "hemiola/core/random.h"
#include "hemiola/runtime/programs_for_test.h"

namespace hemiola::runtime {
namespace {

TEST(UserProgram, Pushes_of_surviving_nodes_count_once_under_every_placement) {
  uint64_t seed = 1000;
  for (const std::string placement : {"static", "relocate", "replicate", "nups", "intent"}) {
    for (uint64_t i = 0; i < seeds_each() / 2; ++i) {
      SCOPED_TRACE(placement + ", seed " + std::to_string(++seed));
      Config config = with_a_kill(seed, "ssp(3)");
      config.settings = {"sync.placement=" + placement};
      std::vector<float> pushed(16 * 20), found;
      std::vector<int> times(1200);
      simulate(config, [&](hemiola::Run& run) {
        const Table table = run.table("t", {.rows = pushed.size()});
        for (const Examples block : run.blocks(times.size(), 20)) {
          for (const size_t e : block) {
            const auto key = static_cast<int64_t>(mix(e) % pushed.size());
            table.prefetch({key}, 0);
            if (static_cast<uint32_t>(run.id() / config.workers) !=
                config.simulation.kills[0].node) {
              e % 2 ? table.push({key}, {1}) : void(table.edit({key})[0][0] += 1);
              ++pushed[key], ++times[e];
            }
            if (e % 5 == 4) run.step(5);
          }
        }
        run.once([&] { found = table.values(); });
      });
      EXPECT_EQ(found, pushed);
      EXPECT_EQ(std::ranges::max(times), 1);
    }
  }
}

// A node that is killed very early is restarted. The new process either arrives before training
// begins, or joins afterwards.
TEST(UserProgram, A_node_that_fails_before_training_begins_counts_as_lost) {
  int begun_without = 0;
  for (uint32_t node = 0; node < 3; ++node) {
    for (int us = 0; us <= 1500; us += 50) {
      Config config = silent({.nodes = 3, .simulation = {.kills = {{node, us * 1e-6}}}});
      bool was_complete = false;
      double workers_at_end = 0;
      const Result result = simulate(config, [&](hemiola::Run& run) {
        for (int i = 0; i < 30; ++i) {
          workers_at_end = run.sum(1);
          was_complete |= workers_at_end == 3;
        }
      });
      EXPECT_EQ(3 + result.nodes_joined - result.nodes_lost, workers_at_end)
          << "node " << node << ", " << us << " us";
      begun_without += !was_complete;
    }
  }
  EXPECT_GT(begun_without, 0);
}

TEST(UserProgram, The_error_for_an_invalid_fault_names_the_field_of_the_config) {
  const auto expect_rejected = [](const std::string& words, const Config& config) {
    expect_error(words, [&] { simulate(silent(config), Counting()); });
  };
  expect_rejected("simulation.kills names node 1", {.simulation = {.kills = {{1, 0.5}}}});
  expect_rejected("add simulation.kills", {.simulation = {.restarts = {{0, 0.5}}}});
  expect_rejected("simulation.speeds names node 1", {.simulation = {.speeds = {1, 1}}});
  Config throws;
  throws.faults = {.throwing_node = 9999, .throwing_step = 1};
  expect_rejected("faults.throwing_node names node 9999", throws);
}

TEST(UserProgram, A_simulation_in_which_all_nodes_are_killed_says_so) {
  const Simulation simulation{
      .ns_per_example = 1e6, .kills = {{0, 0.01}, {1, 0.01}}, .restarts = {{0, 0.02}}};
  expect_error("all nodes were killed",
               [&] { simulate(silent({.nodes = 2, .simulation = simulation}), Counting()); });
}

TEST(UserProgram, Equal_configurations_give_equal_runs) {
  const auto time = [](uint64_t seed) {
    Config config = with_a_kill(3, "ssp(1)");
    config.seed = seed;
    return simulate(config, Counting()).seconds;
  };
  EXPECT_EQ(time(1), time(1));
  EXPECT_NE(time(1), time(2));
}

TEST(UserProgram, Rows_have_the_given_initial_values_and_each_edit_counts_once) {
  // Each pair has the number of nodes and the number of rows.
  for (const auto& size : {std::pair(1, 3U), {2, 3}, {2, 5000}}) {
    simulate(silent({.nodes = size.first}), [&](hemiola::Run& run) {
      std::vector<float> start(2 * size.second);
      std::iota(start.begin(), start.end(), 0.0f);
      const Table table = run.table("t", {size.second, 2, values(start)});
      const Edited rows = table.edit({2, 0, 2});
      EXPECT_EQ(rows[2][0], 4);
      rows[0][1] += 10;
      run.step();
      rows[2][1] += 100;
      for (int i = 0; i < 3; ++i) table.edit({1})[0][run.id()] *= 2;
      EXPECT_EQ(table.pull({}).size(), 0U);
      run.barrier();
      for (int id = 0; id < run.workers(); ++id) start[5] += 110, start[2 + id] *= 8;
      EXPECT_EQ(table.values(), start);
    });
  }
}

TEST(UserProgram, A_loop_that_only_reads_sees_the_mean_of_the_replicas_throughout) {
  simulate(silent({.nodes = 4, .scheme = "gossip"}), [&](hemiola::Run& run) {
    const Table table = run.table("t", {.rows = 1});
    table.push({0}, {run.id() == 0 ? 8.0f : 0.0f});
    for (const Examples block : run.blocks(40, 1)) EXPECT_EQ(table.pull({0})[0][0], 2) << block[0];
  });
}

// The end of an epoch takes several round trips, and the failure is moved through all of them. If
// it comes after the replicas were averaged, the repeated operation finds no change in them.
TEST(UserProgram, An_epoch_counts_its_examples_wherever_a_failure_interrupts_its_end) {
  constexpr double kLatency = 1e-3;
  double epoch_begins = 0, epoch_ends = 0;
  const auto program = [&](hemiola::Run& run) {
    std::vector<float> weights(4);
    run.replica("weights", weights);
    for (const int epoch : run.epochs(2)) {
      if (epoch == 0) epoch_begins = run.now();
      for (const Examples block : run.blocks(40, 10)) weights[0] += static_cast<float>(block[0]);
      if (epoch == 0) epoch_ends = run.now();
    }
    for (const EpochRecord& record : run.history()) EXPECT_EQ(record.samples, 40u);
    run.finish();
  };
  Config config = silent({.nodes = 3, .scheme = "local(4)", .simulation = {.latency = kLatency}});
  simulate(config, program);
  const double first = epoch_begins, last = epoch_ends;
  ASSERT_GT(last - first, 10 * kLatency);
  for (double at = first; at < last; at += kLatency / 2) {
    SCOPED_TRACE(at);
    config.simulation.kills = {{.node = 2, .at = at}};
    EXPECT_EQ(simulate(config, program).nodes_lost, 1u);
  }
}

// Node 2 computes a NaN in the middle of the work.
TEST(UserProgram, A_value_that_is_not_finite_reaches_no_other_node_and_the_error_names_its_node) {
  const std::vector<std::vector<std::string>> variants = {{"bsp"},
                                                          {"bsp strict"},
                                                          {"essp(2)"},
                                                          {"async", "sync.compress=quantise(4)"},
                                                          {"async", "sync.placement=relocate"},
                                                          {"ssp(2)", "sync.placement=replicate"},
                                                          {"ssp(2)", "sync.placement=intent"},
                                                          {"ssp(2)", "sync.copies=1"},
                                                          {"allreduce"},
                                                          {"allreduce", "sync.compress=topk(0.2)"},
                                                          {"local(4)"},
                                                          {"outer(2)"},
                                                          {"gossip"},
                                                          {"consensus"},
                                                          {"backup_workers"},
                                                          {"groups(2, 2)"}};
  for (const auto& variant : variants) {
    for (int64_t bad_row = 0; bad_row < 8; ++bad_row) {  // rows of every node
      SCOPED_TRACE(variant.front() + " " + variant.back() + ", row " + std::to_string(bad_row));
      const Config config = silent(
          {.nodes = 4, .scheme = variant[0], .settings = {variant.begin() + 1, variant.end()}});
      expect_error("node 2: training diverged", [&] {
        simulate(config, [&](hemiola::Run& run) {
          const Table table = run.table("t", {.rows = 8, .dim = 3});
          for (int step = 0; step < 40; ++step) {
            table.prefetch({step % 8}, 0);
            table.push({step % 8}, {1, 1, run.id() == 2 && step == 8 + bad_row ? NAN : 1.0f});
            run.step();
            const auto seen = table.values();
            const bool finite = std::ranges::all_of(seen, [](float v) { return std::isfinite(v); });
            EXPECT_TRUE(finite || run.id() == 2);
          }
        });
      });
    }
  }
}

// A large model is merged in chunks, and a node sends its last chunks only when it receives the
// results of the first ones.
TEST(UserProgram, A_value_that_is_not_finite_in_the_last_chunk_of_a_merge_ends_the_job) {
  constexpr int64_t kRows = 1 << 18;
  expect_error(ErrorCode::diverged, [] {
    simulate(silent({.nodes = 2, .scheme = "merge"}), [](hemiola::Run& run) {
      run.describe({.examples = 80});
      const Table table = run.table("t", {.rows = kRows, .dim = 4});
      for (int step = 0; step < 40; ++step) {
        table.push({kRows - 1}, {1, 1, 1, run.id() == 1 ? NAN : 1.0f});
        run.step();
      }
    });
  });
}

TEST(UserProgram, A_job_on_one_node_fails_too_if_its_model_is_not_finite) {
  for (const int workers : {1, 2}) {
    expect_error(ErrorCode::diverged, [&] {
      simulate(silent({.workers = workers}), [](hemiola::Run& run) {
        std::vector<float> replica(300);
        run.replica("r", replica);
        for ([[maybe_unused]] const Examples block : run.blocks(9, 1)) replica[299] = NAN;
        run.finish();
      });
    });
    expect_error(ErrorCode::diverged, [&] {
      simulate(silent({.workers = workers}),
               [](hemiola::Run& run) { run.table("t", {4}).push({3}, {INFINITY}); });
    });
  }
}

TEST(UserProgram, Misuse_of_the_api_is_reported_with_an_explanation_and_no_worker_hangs) {
  std::vector<float> common(3);
  const auto run_blocks = [](hemiola::Run& run, size_t n) {
    for ([[maybe_unused]] const Examples block : run.blocks(n, 1)) run.step();
  };
  const std::vector<std::pair<std::string, std::function<void(hemiola::Run&)>>> mistakes = {
      {"in the same order", [](hemiola::Run& run) { run.id() ? run.barrier() : void(run.sum(1)); }},
      {"in the same order", [&](hemiola::Run& run) { run.id() ? run_blocks(run, 9) : void(); }},
      {"has reached blocks(", [&](hemiola::Run& run) { run_blocks(run, 9 + run.id()); }},
      {"do not `break`", [](hemiola::Run& run) { run.blocks(9, 1).begin(); }},
      {"too late", [](hemiola::Run& run) { run.barrier(), run.table("t", {1}); }},
      {"has no row -1", [](hemiola::Run& run) { run.table("t", {4}).pull({-1}); }},
      {"each row needs 2", [](hemiola::Run& run) { run.table("t", {4, 2}).push({0}, {1}); }},
      {"4 rows of 0", [](hemiola::Run& run) { run.table("t", {4, 0}); }},
      {"5 rows of 1", [](hemiola::Run& run) { run.table("t", {4U + (run.id() > 0)}); }},
      {"each worker needs its own",
       [&](hemiola::Run& run) { run.replica("r", common), run.finish(); }},
      {"must call finish()", [](hemiola::Run& run) {
         std::vector<float> values(3);
         run.replica("r", values);
         run.barrier();
       }}};
  for (const char* scheme : {"bsp", "allreduce"}) {
    for (const auto& [expected_message, mistake] : mistakes) {
      expect_error(expected_message,
                   [&, work = mistake] { simulate(silent({.nodes = 3, .scheme = scheme}), work); });
    }
  }
  expect_error("did you mean",
               [] { simulate(silent({.settings = {"sync.schem=bsp"}}), Counting()); });
  expect_error("takes no exact steps", [] {
    simulate(silent({.scheme = "exact"}), [](hemiola::Run& run) { run.barrier(); });
  });
  expect_error("is exactly_once",
               [] { simulate(silent({.nodes = 2, .scheme = "gossip"}), Counting()); });
  const Simulation two_at_once{.ns_per_example = 4e6, .kills = {{1, 0.5}, {2, 0.5}}};
  expect_error(ErrorCode::rows_lost,
               [&] { simulate(silent({.nodes = 4, .simulation = two_at_once}), Counting()); });
}

TEST(UserProgram, A_job_that_loses_rows_with_their_backups_ends_and_lacks_nothing_after_a_resume) {
  std::vector<float> counts;
  const auto count = [&](hemiola::Run& run) {
    const Table table = run.table("t", {.rows = 40});
    for ([[maybe_unused]] const int epoch : run.epochs(4)) {
      for (const Examples block : run.blocks(40, 1)) {
        table.push({block[0]}, std::vector{1.0F});
        run.step(1);
      }
    }
    counts = table.values();
  };
  const Config job{.nodes = 4,
                   .settings = {"checkpoint.every=1 epoch"},
                   .simulation = {.ns_per_example = 1e8, .kills = {{1, 2.7}, {2, 2.7}}}};
  const test::TempFolder folder;
  expect_error(ErrorCode::state_lost, [&] { simulate(in_folder(folder, job), count); });
  simulate(resuming(in_folder(folder, {.nodes = 2})), count);
  EXPECT_EQ(counts, std::vector(40, 4.0F));
}

TEST(UserProgram, Optimizer_state_follows_the_parameters_in_a_row_and_starts_as_zeros) {
  for (const int nodes : {1, 3}) {
    simulate(silent({.nodes = nodes}), [&](hemiola::Run& run) {
      const Table given =
          run.table("given", {.rows = 2, .dim = 2, .init = values({1, 2, 3, 4}), .state_dim = 1});
      const Table equal = run.table("equal", {.rows = 1, .init = constant(7), .state_dim = 2});
      EXPECT_EQ(given.values(), (std::vector<float>{1, 2, 0, 3, 4, 0}));
      EXPECT_EQ(equal.values(), (std::vector<float>{7, 0, 0}));
      run.barrier();
      given.push({1}, {0, 0, 1});
      run.barrier();
      EXPECT_EQ(given.pull({1})[0][2], nodes);
    });
  }
}

TEST(UserProgram, Replicas_do_not_average_optimizer_state) {
  simulate(silent({.nodes = 2, .scheme = "allreduce"}), [&](hemiola::Run& run) {
    const Table table = run.table("t", {.rows = 1, .state_dim = 1});
    const auto own = static_cast<float>(2 + 2 * run.id());
    table.push({0}, {own, own});
    run.step();
    EXPECT_EQ(table.values(), (std::vector<float>{3, own}));
    run.barrier();
    EXPECT_EQ(table.values(), (std::vector<float>{3, own}));
    table.edit({0})[0][1] *= 2;
    EXPECT_EQ(table.values(), (std::vector<float>{3, 2 * own}));
  });
}

TEST(UserProgram, Samplers_draw_rows_by_their_weights_across_a_failure) {
  for_each_kill({"ssp(3)", "local(4)"}, seeds_each() / 4, 0.5, [](const Config& config) {
    std::vector<double> weighted_counts(4), uniform_counts(4);
    simulate(config, [&](hemiola::Run& run) {
      const Table table = run.table("t", {.rows = 4});
      const KeySampler by_weight = run.sampler(table, {1, 0, 3, 0}), any = run.sampler(table);
      for ([[maybe_unused]] const Examples block : run.blocks(1200, 12)) {
        for (const int64_t key : by_weight.draw(100)) ++weighted_counts.at(key);
        for (const int64_t key : any.draw(100)) ++uniform_counts.at(key);
        EXPECT_TRUE(any.draw(0).empty());
      }
    });
    EXPECT_EQ(weighted_counts[1] + weighted_counts[3], 0);
    EXPECT_NEAR(weighted_counts[2] / weighted_counts[0], 3, 0.4);
    EXPECT_LT(std::ranges::max(uniform_counts) / std::ranges::min(uniform_counts), 1.2);
  });
}

TEST(UserProgram, Samplers_outside_loops_over_blocks_do_not_repeat_their_draws_after_a_failure) {
  const auto check = [](const Config& config) {
    std::set<std::vector<int64_t>> seen;
    uint64_t repetitions = 0;
    const auto result = simulate(config, [&](hemiola::Run& run) {
      const KeySampler sampler = run.sampler(run.table("t", {.rows = 1000}));
      for (int step = 0; step < 100; ++step) {
        repetitions += !seen.insert(sampler.draw(8)).second;
        run.step(12);
      }
    });
    EXPECT_EQ(result.nodes_lost, 1U);
    EXPECT_EQ(repetitions, 0U);
  };
  for_each_kill({"ssp(3)", "local(4)"}, 2, 0, check);
  for_each_kill({"ssp(3)"}, 2, 0, [&](Config config) {
    config.settings.push_back("sync.sampling=local");
    check(config);
  });
}

TEST(UserProgram, Merge_learns_from_all_nodes_and_needs_the_size_of_an_epoch) {
  const auto program = [](uint64_t examples) {
    return [examples](hemiola::Run& run) {
      const Table table = run.table("t", {.rows = 20, .dim = 2, .init = constant(5)});
      run.describe({.examples = examples});
      for ([[maybe_unused]] const int epoch : run.epochs(3)) {
        for (const Examples block : run.blocks(400, 4)) {
          for (const size_t example : block) {
            const Edited rows = table.edit({example % 20});
            for (float& value : rows[0]) value -= 0.6f * (value - 1);
          }
        }
      }
      const std::vector<float> all = table.values();
      for (const float value : all) EXPECT_NEAR(value, 1, 0.3);
      const auto sums = run.sum({1, all[7]});
      EXPECT_EQ(sums[1], sums[0] * all[7]);
    };
  };
  for_each_kill({"merge"}, seeds_each(), 0,
                [&](const Config& config) { simulate(config, program(400)); });
  expect_error("describe", [&] { simulate(silent({.nodes = 2, .scheme = "merge"}), program(0)); });
}

}  // namespace
}  // namespace hemiola::runtime
