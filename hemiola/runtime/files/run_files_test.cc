// Tests checkpoints, resuming and the saved model of a user program.
#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <numeric>
#include <set>

#include "hemiola/io/file_size_limit_for_test.h"
#include "hemiola/runtime/programs_for_test.h"

namespace hemiola::runtime {
namespace {

TEST(RunFiles, A_resumed_run_does_not_repeat_the_pushes_before_its_checkpoint) {
  for (const auto& [nodes_before, nodes_after] : {std::pair(1, 1), {3, 3}, {3, 2}, {1, 2}}) {
    const test::TempFolder folder;
    int failing_iteration = 5, first = -1;
    const auto work = [&](hemiola::Run& run) {
      const Table table = run.table("t", {.rows = 3, .state_dim = 1});
      const auto push = [&](int key) {
        if (run.id() == 0) table.push({key}, {1, 2});
      };
      push(0);
      int i = 0;
      for (run.state("i", i); i < 10; ++i) {
        run.commit();
        if (first < 0) first = i;
        push(1);
        if (i % 4 == 0) run.checkpoint();
        push(2);
        if (i == failing_iteration) run.barrier(), throw Error("enough");
      }
      run.barrier();
      EXPECT_EQ(table.values(), (std::vector<float>{1, 2, 10, 20, 10, 20}));
    };
    expect_error("enough", [&] { simulate(in_folder(folder, {.nodes = nodes_before}), work); });
    failing_iteration = first = -1;
    simulate(resuming(in_folder(folder, {.nodes = nodes_after})), work);
    EXPECT_EQ(first, 4);
    EXPECT_EQ(saved_values(folder, "t"), (std::vector<float>{1, 10, 10}));
  }
}

TEST(RunFiles, A_finished_loop_with_commit_does_not_repeat_its_last_changes_when_it_is_resumed) {
  for (const char* scheme : {"bsp", "allreduce"}) {
    for (const bool has_collective : {false, true}) {
      SCOPED_TRACE(testing::Message() << scheme << (has_collective ? " with a barrier" : ""));
      const test::TempFolder folder;
      const Config job = in_folder(folder, {.nodes = 2, .scheme = scheme});
      for (const int iterations : {10, 20, 20, 21}) {
        simulate(iterations == 10 ? job : resuming(job), [&](hemiola::Run& run) {
          const Table table = run.table("table", {.rows = 1});
          std::vector<float> replica(1);
          run.replica("replica", replica);
          int i = 0;
          for (run.state("i", i); i < iterations; ++i) {
            run.commit();
            if (has_collective) run.barrier();
            table.push({0}, {1});
            replica[0] += 1;
            run.step();
          }
          run.finish();
        });
        const auto count = static_cast<float>(iterations);
        EXPECT_EQ(saved_values(folder, "table"), std::vector{2 * count});
        EXPECT_EQ(saved_values(folder, "replica"), std::vector{count});
      }
    }
  }
}

TEST(RunFiles, A_loop_that_ends_right_after_commit_loses_no_changes_when_it_is_resumed) {
  const test::TempFolder folder;
  const Config job = in_folder(folder, {.nodes = 2});
  for (const int iterations : {10, 20, 20}) {
    simulate(iterations == 10 ? job : resuming(job), [&](hemiola::Run& run) {
      const Table table = run.table("t", {.rows = 1});
      int i = 0;
      for (run.state("i", i);; ++i) {
        run.commit();
        if (i == iterations) break;
        table.push({0}, {1});
        run.step();
      }
    });
    EXPECT_EQ(saved_values(folder, "t").at(0), 2 * iterations);
  }
}

TEST(RunFiles, A_loop_with_commit_that_follows_the_epochs_gets_a_last_checkpoint) {
  const test::TempFolder folder;
  const Config job = in_folder(folder, {.nodes = 2});
  for (const int iterations : {10, 12}) {
    const size_t new_data = iterations == 10 ? 1 : 2;
    simulate(iterations == 10 ? job : resuming(job), [&](hemiola::Run& run) {
      const Table table = run.table("t", {.rows = 3});
      int i = 0;
      run.state("i", i);
      for ([[maybe_unused]] const int epoch : run.epochs(2))
        run.once([&] { table.push({0}, {1}); });
      for (; i < iterations; ++i) {
        run.commit();
        run.once([&] { table.push({new_data}, {1}); });
      }
    });
  }
  EXPECT_EQ(saved_values(folder, "t"), (std::vector<float>{2, 10, 2}));
}

TEST(RunFiles, A_resumed_run_does_not_repeat_the_changes_that_follow_its_epochs) {
  for (const char* scheme : {"bsp", "allreduce"}) {
    for (const bool breaks : {true, false}) {
      SCOPED_TRACE(testing::Message() << scheme << (breaks ? " with a break" : ""));
      const test::TempFolder folder;
      const Config job = in_folder(folder, {.nodes = 2, .scheme = scheme});
      for (const Config& config : {job, resuming(job), resuming(job)}) {
        simulate(config, [&](hemiola::Run& run) {
          const Table table = run.table("table", {.rows = 1});
          std::vector<float> replica = {8};
          run.replica("replica", replica);
          for (const int epoch : run.epochs(5)) {
            run.barrier();
            if (breaks && epoch == 2) break;
          }
          replica[0] /= 2;
          table.push({0}, {1});
          run.finish();
        });
        EXPECT_EQ(saved_values(folder, "table").at(0), 2);
        EXPECT_EQ(saved_values(folder, "replica").at(0), 4);
      }
    }
  }
}

TEST(RunFiles, A_model_from_the_middle_of_an_epoch_is_not_taken_for_the_one_that_was_kept) {
  const test::TempFolder first, second;
  const auto run_until_stopped = [](Config job) {
    std::stop_source stop;
    job.stop = stop.get_token();
    job.simulation.ns_per_example = 1e7;
    expect_error(ErrorCode::interrupted, [&] {
      simulate(job, [&](hemiola::Run& run) {
        const Table table = run.table("t", {.rows = 1});
        for (const int epoch : run.epochs(2)) {
          for ([[maybe_unused]] const Examples block : run.blocks(200, 1)) {
            table.push({0}, {1});
            run.step(1);
            if (epoch == 1) stop.request_stop();
          }
          run.save();
        }
      });
    });
  };
  run_until_stopped(in_folder(first));
  EXPECT_EQ(saved_values(first, "t").at(0), 200);
  Config moved = in_folder(second);  // which lacks the model that was kept
  moved.resume = in_folder(first).folder;
  run_until_stopped(moved);
  const float in_second_epoch = saved_values(second, "t").at(0);
  EXPECT_GT(in_second_epoch, 200);
  run_until_stopped(resuming(in_folder(second)));
  EXPECT_GT(saved_values(second, "t").at(0), in_second_epoch);
}

TEST(RunFiles, A_run_that_gives_up_its_unfinished_epoch_keeps_the_metrics_that_it_logs) {
  const test::TempFolder folder;
  Config job = in_folder(folder);
  const auto work = [&](hemiola::Run& run) {
    run.table("t", {.rows = 1});
    for (const int epoch : run.epochs(job.resume ? 1 : 2)) {
      run.checkpoint();
      if (epoch == 1) throw Error("enough");
    }
    run.log({{"accuracy", 0.5}});
  };
  expect_error("enough", [&] { simulate(job, work); });
  std::vector<RunFinished> finished;
  collect(job = resuming(job), finished);
  simulate(job, work);
  ASSERT_EQ(finished.size(), 1U);
  EXPECT_EQ(finished[0].metrics.size(), 1U);
}

TEST(RunFiles, A_loop_that_is_added_after_a_break_loses_no_push) {
  const test::TempFolder folder;
  const Config job = in_folder(folder, {.nodes = 2});
  for (const bool resumes : {false, true}) {
    simulate(resumes ? resuming(job) : job, [&](hemiola::Run& run) {
      const Table table = run.table("t", {.rows = 2});
      for (const int epoch : run.epochs(5)) {
        table.push({0}, {1});
        if (epoch == 1) break;
      }
      if (!resumes) return;
      for ([[maybe_unused]] const int epoch : run.epochs(3)) table.push({1}, {1});
    });
  }
  EXPECT_EQ(saved_values(folder, "t"), (std::vector<float>{4, 6}));
}

TEST(RunFiles, The_pushes_before_a_loop_without_collective_operations_are_not_repeated) {
  for (const int epochs : {0, 2}) {
    const test::TempFolder folder;
    Config job = in_folder(folder, {.nodes = 2});
    for (const int iterations : {0, 0, 3, 3, 4, 4}) {
      SCOPED_TRACE(testing::Message() << epochs << " epochs, " << iterations << " iterations");
      simulate(job, [&](hemiola::Run& run) {
        const Table table = run.table("t", {.rows = 2});
        int i = 0;
        run.state("i", i);
        for ([[maybe_unused]] const int epoch : run.epochs(epochs)) run.barrier();
        table.push({0}, {1});
        for (;; ++i) {
          run.commit();
          if (i == iterations) break;
          table.push({1}, {1});
        }
      });
      EXPECT_EQ(saved_values(folder, "t"),
                (std::vector{2.F, 2.F * static_cast<float>(iterations)}));
      job = resuming(job);
    }
  }
}

TEST(RunFiles, A_finished_loop_that_changes_a_replica_without_steps_is_not_repeated) {
  for (const char* scheme : {"bsp", "allreduce"}) {
    const test::TempFolder folder;
    const Config job = in_folder(folder, {.nodes = 2, .scheme = scheme});
    for (const int iterations : {3, 4, 4}) {
      simulate(iterations == 3 ? job : resuming(job), [&](hemiola::Run& run) {
        std::vector<float> replica(1);
        run.replica("replica", replica);
        int i = 0;
        for (run.state("i", i); i < iterations; ++i) {
          run.commit();
          const double gradient = run.sum(0.5);
          replica[0] += static_cast<float>(gradient);
        }
        run.finish();
      });
      EXPECT_EQ(saved_values(folder, "replica").at(0), iterations) << scheme;
    }
  }
}

TEST(RunFiles, A_warm_start_takes_the_saved_statistics_although_its_first_step_has_changed_them) {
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

// Kills a node just after `train` has returned, and checks that a resume leaves the model as it is.
void expect_finished_for_good(const std::function<void(hemiola::Run&, const Table&)>& train) {
  double loop_ended = 0;
  const auto work = [&](hemiola::Run& run) {
    train(run, run.table("t", {.rows = 1}));
    loop_ended = run.now();
  };
  uint64_t jobs_with_a_failure = 0;
  for_each_kill({"ssp(3)"}, seeds_each() / 2, 0, [&](Config job) {
    const uint32_t victim = std::exchange(job.simulation.kills, {})[0].node;
    const test::TempFolder rehearsal, folder;
    simulate(in_folder(rehearsal, job), work);
    Config failing = in_folder(folder, job);
    failing.simulation.kills = {{victim, loop_ended + Random(job.seed).uniform(0, 0.003)}};
    jobs_with_a_failure += simulate(failing, work).nodes_lost;
    const std::vector<float> values = saved_values(folder, "t");
    simulate(resuming(in_folder(folder, job)), work);
    EXPECT_EQ(saved_values(folder, "t"), values);
  });
  EXPECT_GT(jobs_with_a_failure, 0U);
}

TEST(RunFiles, A_loop_with_commit_is_finished_for_good_although_a_node_fails_at_its_end) {
  for (const bool ends_at_commit : {false, true}) {
    expect_finished_for_good([&](hemiola::Run& run, const Table& table) {
      int i = 0;
      for (run.state("i", i); i < 3; ++i) {
        run.commit();
        if (ends_at_commit && i == 2) break;
        run.barrier();
        table.push({0}, {1});
        run.step(1);
      }
    });
  }
}

TEST(RunFiles, The_code_after_the_epochs_is_finished_for_good_although_a_node_fails_at_its_end) {
  expect_finished_for_good([](hemiola::Run& run, const Table& table) {
    for (const int epoch : run.epochs(5)) {
      run.barrier();
      if (epoch == 2) break;
    }
    table.push({0}, {1});
    run.step(1);
  });
}

TEST(RunFiles, A_job_that_is_asked_to_stop_still_gets_the_keys_that_it_is_asking_for) {
  const test::TempFolder folder;
  std::stop_source stop;
  size_t keys = 0;
  const auto work = [&](hemiola::Run& run) {
    const Table table = run.table("t", {.rows = 100});
    run.barrier();
    stop.request_stop();
    for (int i = 0; i < 100; ++i) run.step(1);  // the request takes time to reach the workers
    keys += run.owned_keys(table).size();
    run.barrier();
  };
  Config job = in_folder(folder, {.nodes = 2, .simulation = {.ns_per_example = 1e7}});
  job.stop = stop.get_token();
  expect_error(ErrorCode::interrupted, [&] { simulate(job, work); });
  simulate(resuming(in_folder(folder, {.nodes = 2})), work);
  EXPECT_EQ(keys, 100U);
}

TEST(RunFiles, Resuming_with_a_replica_of_another_size_is_refused) {
  const test::TempFolder folder;
  const auto with_size = [](size_t size) {
    return [size](hemiola::Run& run) {
      std::vector<float> replica(size);
      run.replica("replica", replica);
      run.barrier();
      run.finish();
    };
  };
  const Config job = in_folder(folder, {.nodes = 2});
  simulate(job, with_size(300));
  // Both sizes take two rows of the replica's table.
  expect_error(ErrorCode::incompatible, [&] { simulate(resuming(job), with_size(500)); });
}

TEST(RunFiles, A_loop_without_epochs_resumes_from_a_periodic_checkpoint_or_from_a_stop) {
  for (const bool stops : {false, true}) {
    const test::TempFolder folder;
    std::stop_source stop;
    Config config = in_folder(
        folder, {.nodes = 2, .settings = {"checkpoint.every=1 s"}, .stop = stop.get_token()});
    config.simulation.ns_per_example = 1e8;
    int first = -1;
    const auto work = [&](hemiola::Run& run) {
      const Table table = run.table("t", {.rows = 1});
      int i = 0;
      for (run.state("i", i); i < 30; ++i) {
        run.commit();
        if (first < 0) first = i;
        table.push({0}, {1});
        run.step();
        run.barrier();
        if (i != 25 || config.resume) continue;
        stops ? stop.request_stop() : throw Error("enough");
      }
    };
    expect_error(stops ? ErrorCode::interrupted : ErrorCode::invalid_input,
                 [&] { simulate(config, work); });
    first = -1;
    config.stop = {};
    simulate(config = resuming(config), work);
    EXPECT_GE(first, stops ? 25 : 9);
    EXPECT_EQ(saved_values(folder, "t").at(0), 60);
  }
}

TEST(RunFiles, A_loop_whose_epochs_have_no_collective_operation_stops_and_resumes) {
  const test::TempFolder folder;
  std::stop_source stop;
  Config config = in_folder(folder, {.nodes = 2, .stop = stop.get_token()});
  config.simulation.ns_per_example = 1e8;
  const auto work = [&](hemiola::Run& run) {
    const Table table = run.table("t", {.rows = 1});
    for (const int epoch : run.epochs(30)) {
      if (epoch == 5 && !config.resume) stop.request_stop();
      table.push({0}, {1});
      run.step();
    }
  };
  expect_error(ErrorCode::interrupted, [&] { simulate(config, work); });
  EXPECT_LT(saved_values(folder, "t").at(0), 20);
  config.stop = {};
  simulate(config = resuming(config), work);
  EXPECT_EQ(saved_values(folder, "t").at(0), 60);
}

TEST(RunFiles, Replicas_are_part_of_checkpoints_and_of_the_model) {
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

TEST(RunFiles, A_resumed_run_does_not_repeat_an_edit_of_a_replica_before_its_loop) {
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

TEST(RunFiles, A_change_that_all_workers_make_to_a_replica_as_they_start_or_resume_counts_once) {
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

TEST(RunFiles, A_finished_run_resumes_with_more_equally_many_or_fewer_epochs) {
  const test::TempFolder folder;
  Config config = in_folder(folder, {.nodes = 2});
  std::vector<RunFinished> finished;
  std::vector<EpochFinished> reported;
  collect(config, finished), collect(config, reported);
  const auto trained_with = [&](int epochs) {
    std::set<int> trained;
    Counting counting{.epochs = epochs, .after_step = [&](auto&, int e) { trained.insert(e); }};
    simulate(config, std::ref(counting));
    config = resuming(config);
    counting.epochs = static_cast<int>(finished.back().epochs);
    counting.expect_exact();
    EXPECT_EQ(saved_values(folder, "exact"), counting.exact);
    return trained;
  };
  EXPECT_EQ(trained_with(2), (std::set{0, 1}));
  EXPECT_EQ(trained_with(4), (std::set{2, 3}));
  EXPECT_EQ(trained_with(4), std::set<int>());
  // A run that trains no epoch saves its once() in a checkpoint. A second such run in a row would
  // not repeat that call, in which Counting reads its result.
  EXPECT_EQ(trained_with(5), std::set{4});
  EXPECT_EQ(trained_with(3), std::set<int>());
  EXPECT_EQ(trained_with(6), std::set{5});
  EXPECT_EQ(finished.back().epochs, 6u);
  EXPECT_EQ(reported.size(), 6u);
  EXPECT_EQ(std::ranges::count(folder.read("run/metrics.jsonl"), '\n'), 6);
}

// Runs a Counting job and stops it after `steps` steps. An epoch has 200 steps.
void stop_counting(Config config, int steps) {
  std::stop_source stop;
  std::vector<RunFinished> finished;
  collect(config, finished);
  config.stop = stop.get_token();
  config.simulation.ns_per_example = 1e6;
  const Counting counting{.after_step = [&](Run&, int) {
    if (--steps == 0) stop.request_stop();
  }};
  expect_error(ErrorCode::interrupted, [&] { simulate(config, counting); });
  ASSERT_EQ(finished.size(), 1u);
  EXPECT_TRUE(finished[0].ended_early);
}

TEST(RunFiles, A_run_that_is_stopped_anywhere_resumes_without_losing_or_repeating_a_push) {
  for (const int steps : {1, 77, 199, 200, 201, 333, 400, 560}) {
    for (const int nodes : {1, 3}) {
      SCOPED_TRACE(testing::Message() << steps << " steps, " << nodes << " nodes");
      const test::TempFolder folder;
      stop_counting(in_folder(folder, {.nodes = nodes}), steps);
      Counting counting;
      simulate(resuming(in_folder(folder, {.nodes = nodes})), std::ref(counting));
      counting.expect_exact();
      EXPECT_EQ(counting.plain, counting.exact);
    }
  }
}

// A job in which a node fails at about the time of a request to stop, and which is then resumed on
// a random number of nodes. `push_all` must call its second argument once for each of kPushes
// examples. All pushes go to the same few rows, so each worker soon overwrites its stamps there.
class StopNearFailure : public testing::Test {
 protected:
  static constexpr size_t kPushes = 480, kRows = 4;
  using Push = std::function<void(size_t example)>;

  static void expect_each_push_once(
      Config job, const std::function<void(hemiola::Run&, const Push&)>& push_all) {
    const test::TempFolder folder;
    Random random(job.seed);
    // with_a_kill() chooses times for a job of 1200 examples. The failure should come early enough
    // that many blocks are left.
    job.simulation.kills[0].at = job.simulation.kills[0].at / 5 + 0.01;
    for (auto& restart : job.simulation.restarts) restart.at = restart.at / 5 + 0.01;
    const double step_seconds = job.simulation.ns_per_example / 1e9;
    const double stop_at = job.simulation.kills[0].at + random.uniform(-5, 5) * step_seconds;
    std::stop_source stop;
    std::vector<float> counts;
    const auto program = [&](hemiola::Run& run) {
      const Table table = run.table("counts", {.rows = kRows, .exact = true});
      push_all(run, [&](size_t example) {
        table.push({example % kRows}, {1});
        run.step(1);
        if (run.now() >= stop_at) stop.request_stop();
      });
      run.once([&] { counts = table.values(); });
    };
    Config first = in_folder(folder, job);
    first.stop = stop.get_token();
    expect_error(ErrorCode::interrupted, [&] { simulate(first, program); });

    job.simulation = {};
    job.nodes = 1 + static_cast<int>(random.below(static_cast<uint64_t>(job.nodes) + 1));
    simulate(resuming(in_folder(folder, job)), program);
    EXPECT_EQ(counts, std::vector<float>(kRows, kPushes / kRows));
  }
};

TEST_F(StopNearFailure, An_exact_table_has_each_push_of_the_failed_block_once) {
  for_each_kill({"ssp(3)", "bsp strict", "async"}, seeds_each() / 2, 0.5, [](const Config& job) {
    expect_each_push_once(job, [](hemiola::Run& run, const Push& push) {
      for (const Examples block : run.blocks(kPushes, 4)) {
        for (const size_t example : block) push(example);
      }
    });
  });
}

TEST_F(StopNearFailure, An_exact_table_has_each_push_of_a_failed_once_call_once) {
  for_each_kill({"ssp(3)"}, seeds_each() / 2, 0.5, [](Config job) {
    job.simulation.kills[0].node = 0;  // the leader, which runs the function
    for (auto& restart : job.simulation.restarts) restart.node = 0;
    expect_each_push_once(job, [](hemiola::Run& run, const Push& push) {
      constexpr size_t kPushesPerCall = 20;
      for (size_t first = 0; first < kPushes; first += kPushesPerCall) {
        run.once([&] {
          for (size_t i = 0; i < kPushesPerCall; ++i) push(first + i);
        });
      }
    });
  });
}

TEST(RunFiles, A_resumed_run_survives_a_failure) {
  for_each_kill({"ssp(3)"}, seeds_each() / 2, 1, [](const Config& job) {
    const test::TempFolder folder;
    stop_counting(in_folder(folder, {.nodes = job.nodes, .workers = job.workers}), 100);
    Config config = resuming(in_folder(folder, job));
    config.simulation.checkpoints = false;
    std::vector<NodesChanged> changes;
    collect(config, changes);
    Counting counting{.epochs = 4};
    simulate(config, std::ref(counting));
    counting.expect_exact();
    EXPECT_TRUE(std::ranges::any_of(changes, [](const auto& c) { return c.nodes_lost == 1; }));
  });
}

// Node 2 holds the backups of node 1, so some rows are lost when both fail at once.
TEST(RunFiles, A_job_that_loses_rows_of_an_exact_table_ends_and_is_exact_after_a_resume) {
  for (const char* interval : {"checkpoint.every=1 epoch", "checkpoint.every=0.2 s"}) {
    SCOPED_TRACE(interval);
    const Config job{.nodes = 4,
                     .settings = {interval},
                     .simulation = {.ns_per_example = 1e7, .kills = {{1, 1.9}, {2, 1.9}}}};
    const test::TempFolder folder;
    expect_error(ErrorCode::state_lost, [&] { simulate(in_folder(folder, job), Counting()); });
    Counting resumed;
    simulate(resuming(in_folder(folder, {.nodes = 2})), std::ref(resumed));
    resumed.expect_exact();

    const test::TempFolder other_folder;
    Config tolerant = in_folder(other_folder, job);
    tolerant.settings.emplace_back("cluster.allow_row_reset=true");
    Counting continued;
    simulate(tolerant, std::ref(continued));
    EXPECT_NE(continued.exact, resumed.exact) << "negative control: a job that continues is wrong";
  }
}

// Each epoch adds 1 to every row, and the only metric is the sum of all rows.
void train_and_evaluate(hemiola::Run& run, bool saves_each_epoch) {
  constexpr uint32_t kRows = 12;
  const Table table = run.table("t", {.rows = kRows});
  const Evaluation evaluation{
      .parts = kRows,
      .evaluate =
          [](uint32_t part, Parameters& rows, std::span<double> sums) {
            float* row = nullptr;
            rows.rows(TableId{0}, std::vector{Key{part}}, Access::read, {&row, 1});
            sums[0] += *row;
          },
      .metrics =
          [](std::span<const double> sums) {
            return std::vector<Metric>{{"sum", sums[0]}};
          }};
  run.describe({.final_evaluation = evaluation});
  for ([[maybe_unused]] const int epoch : run.epochs(2)) {
    for (const Examples block : run.blocks(kRows, 1)) table.push(block, {1});
    run.log(run.evaluate(evaluation));
    if (saves_each_epoch) run.save();
  }
}

TEST(RunFiles, The_reported_metrics_are_those_of_the_saved_model_whenever_rows_are_lost) {
  for (const bool saves_each_epoch : {false, true}) {
    const auto program = [=](hemiola::Run& run) { train_and_evaluate(run, saves_each_epoch); };
    const Config job{.nodes = 3, .settings = {"sync.copies=1", "cluster.allow_row_reset=true"}};
    const double duration = simulate(silent(job), program).seconds;
    for (double kill_at = duration / 2; kill_at < 1.5 * duration; kill_at += duration / 60) {
      SCOPED_TRACE(testing::Message() << "saves: " << saves_each_epoch << ", kill at " << kill_at);
      const test::TempFolder folder;
      Config config = in_folder(folder, job);
      config.simulation.checkpoints = false;
      config.simulation.kills = {{1, kill_at}};
      std::vector<RunFinished> results;
      collect(config, results);
      simulate(config, program);
      const std::vector<float> saved = saved_values(folder, "t");
      ASSERT_EQ(results.back().metrics.at(0).value, std::reduce(saved.begin(), saved.end()));
    }
  }
}

TEST(RunFiles, A_model_is_saved_as_it_is_if_rows_were_lost_some_time_before) {
  const test::TempFolder folder;
  Config config = in_folder(
      folder, {.nodes = 3, .settings = {"sync.copies=1", "cluster.allow_row_reset=true"}});
  config.simulation.kills = {{2, 1.5}};
  std::vector<float> values;
  simulate(config, [&](hemiola::Run& run) {
    const Table table = run.table("t", {.rows = 6});
    for (int round = 0; round < 2; ++round) {
      run.spend(1);
      table.push({0, 1, 2, 3, 4, 5}, {1, 1, 1, 1, 1, 1});
      run.save();
    }
    run.once([&] { values = table.values(); });
  });
  EXPECT_EQ(saved_values(folder, "t"), values);
}

TEST(RunFiles, An_exact_table_resumes_on_another_number_of_nodes) {
  for (const auto& [nodes_before, nodes_after] : {std::pair(1, 3), {3, 1}, {3, 2}, {2, 4}}) {
    SCOPED_TRACE(testing::Message() << nodes_before << " nodes, then " << nodes_after);
    const test::TempFolder folder;
    stop_counting(in_folder(folder, {.nodes = nodes_before}), 300);
    Counting counting;
    simulate(resuming(in_folder(folder, {.nodes = nodes_after})), std::ref(counting));
    counting.expect_exact();
  }
}

// A program whose epochs each add 1 to every row of an exact table, and which then adds 1000 in
// another loop over the same blocks.
struct LoopAfterEpochs {
  static constexpr size_t kRows = 200;
  int epochs = 0;
  // The program asks for a stop early in its loop over blocks with this index.
  int stops_in_loop = -1;
  std::stop_source stop = {};
  std::vector<float> values = {};

  void operator()(hemiola::Run& run) {
    const Table table = run.table("t", {.rows = kRows, .exact = true});
    const auto add_to_all_rows = [&](float value, int loop) {
      for (const Examples block : run.blocks(kRows, 2)) {
        for (const size_t row : block) table.push({row}, {value}), run.step(1);
        if (loop == stops_in_loop) stop.request_stop();
      }
    };
    for (const int epoch : run.epochs(epochs)) add_to_all_rows(1, epoch);
    add_to_all_rows(1000, epochs);
    run.checkpoint();
    run.once([&] { values = table.values(); });
  }

  // Runs the program until it stops, and then resumes it with another number of epochs.
  std::vector<float> resumed_with(int other_epochs) {
    const test::TempFolder folder;
    const Config job = in_folder(folder, {.nodes = 2, .simulation = {.ns_per_example = 1e7}});
    Config first = job;
    first.stop = stop.get_token();
    if (stops_in_loop < 0) {
      simulate(first, std::ref(*this));
    } else {
      expect_error(ErrorCode::interrupted, [&] { simulate(first, std::ref(*this)); });
    }
    LoopAfterEpochs resumed{.epochs = other_epochs};
    simulate(resuming(job), std::ref(resumed));
    return resumed.values;
  }
};

TEST(RunFiles, An_exact_table_has_the_pushes_of_an_epoch_that_is_added_after_a_later_loop) {
  EXPECT_EQ(LoopAfterEpochs{.epochs = 2}.resumed_with(3),
            std::vector<float>(LoopAfterEpochs::kRows, 2003));
}

TEST(RunFiles, Resuming_with_fewer_epochs_does_not_repeat_a_finished_loop_that_followed_them) {
  EXPECT_EQ(LoopAfterEpochs{.epochs = 3}.resumed_with(2),
            std::vector<float>(LoopAfterEpochs::kRows, 1003));
}

// The rows that the interrupted loop has reached keep its pushes, so there are two right values.
TEST(RunFiles, A_loop_does_not_inherit_finished_blocks_when_the_number_of_epochs_changes) {
  const auto distinct = [](const std::vector<float>& all) {
    return std::set(all.begin(), all.end());
  };
  EXPECT_EQ(distinct(LoopAfterEpochs{.epochs = 5, .stops_in_loop = 2}.resumed_with(2)),
            (std::set<float>{1002, 1003}));
  EXPECT_EQ(distinct(LoopAfterEpochs{.epochs = 2, .stops_in_loop = 2}.resumed_with(3)),
            (std::set<float>{1003, 2003}));
}

TEST(RunFiles, Resuming_does_not_mistake_the_stamps_of_an_exact_table_for_optimizer_state) {
  const test::TempFolder folder;
  const auto with_state = [](uint64_t floats) {
    return [floats](hemiola::Run& run) {
      run.table("t", {.rows = 9, .state_dim = floats, .exact = true});
      run.checkpoint();
    };
  };
  simulate(in_folder(folder, {.nodes = 3}), with_state(0));
  expect_error("another model",
               [&] { simulate(resuming(in_folder(folder, {.nodes = 2})), with_state(2)); });
}

TEST(RunFiles, Rows_of_an_exact_table_roll_back_to_a_checkpoint_of_another_number_of_nodes) {
  const test::TempFolder folder;
  simulate(in_folder(folder, {.nodes = 2}), Counting{.epochs = 1});
  Config config = resuming(in_folder(folder, {.nodes = 5}));
  config.settings.emplace_back("cluster.allow_row_reset=true");  // or the job would end
  double training_time = 0;  // a time at which the resumed job trains
  const auto note_time = [&](hemiola::Run& run, int) {
    training_time = training_time > 0 ? training_time : run.now();
  };
  const test::TempFolder rehearsal;
  simulate(in_folder(rehearsal, {.nodes = 2}), Counting{.epochs = 1});
  simulate(resuming(in_folder(rehearsal, {.nodes = 5})), Counting{.after_step = note_time});
  config.simulation.kills = {{.node = 1, .at = training_time}, {.node = 2, .at = training_time}};
  Counting counting;
  EXPECT_EQ(simulate(config, std::ref(counting)).nodes_lost, 2U);
  EXPECT_GE(std::ranges::min(counting.exact), 16);  // at least the first and the last epoch count
}

TEST(RunFiles, Blocks_that_are_repeated_on_other_data_count_again_in_an_exact_table) {
  const test::TempFolder folder;
  Counting counting{.epochs = 1};
  const auto on_data = [&](uint64_t digest) {
    return [&, digest](hemiola::Run& run) {
      run.describe({.data_digest = digest,
                    .on_resume = [](auto&, bool other_data) { return ResumeChoice{other_data}; }});
      counting(run);
    };
  };
  simulate(in_folder(folder, {.nodes = 2}), on_data(1));
  simulate(resuming(in_folder(folder, {.nodes = 2})), on_data(2));
  EXPECT_EQ(counting.exact, std::vector<float>(Counting::kRows, 16));
}

TEST(RunFiles, With_another_block_size_the_unfinished_epoch_begins_again) {
  for (const size_t block_size : {4, 20}) {
    const test::TempFolder folder;
    const Config config = in_folder(folder, {.nodes = 3});
    stop_counting(config, 300);
    int steps = 0;
    Counting counting{.block_size = block_size, .after_step = [&](auto&, int) { ++steps; }};
    simulate(resuming(config), std::ref(counting));
    EXPECT_EQ(steps, 400);
    EXPECT_EQ(counting.total, 3 * Counting::kExamples);
    EXPECT_GE(std::ranges::min(counting.plain), 24);
    EXPECT_EQ(counting.exact, counting.plain);
  }
}

TEST(RunFiles, A_run_that_is_stopped_in_an_epoch_resumes_with_fewer_epochs) {
  const test::TempFolder folder;
  const Config config = in_folder(folder, {.nodes = 2});
  stop_counting(config, 300);
  Counting counting{.epochs = 1, .after_step = [](auto&, int) { ADD_FAILURE(); }};
  simulate(resuming(config), std::ref(counting));
  EXPECT_EQ(counting.total, Counting::kExamples);
}

TEST(RunFiles, A_cancelled_simulation_saves_nothing) {
  const test::TempFolder folder;
  std::stop_source cancel;
  const Counting counting{.after_step = [&](auto&, int) { cancel.request_stop(); }};
  const Config config = in_folder(folder, {.nodes = 2, .cancel = cancel.get_token()});
  expect_error(ErrorCode::job_failed, [&] { simulate(config, counting); });
  EXPECT_FALSE(folder.has("run/summary.json") || folder.has("run/model") ||
               folder.has("run/checkpoints"));
}

TEST(RunFiles, A_checkpoint_of_a_program_with_other_state_is_refused) {
  const test::TempFolder folder;
  const auto with = [](const std::string& name, auto initial) {
    return [=](hemiola::Run& run) {
      auto variable = initial;
      run.state(name, variable);
      for ([[maybe_unused]] const int epoch : run.epochs(1)) ++variable;
    };
  };
  simulate(in_folder(folder), with("a", 0));
  expect_error("no state `b`", [&] { simulate(resuming(in_folder(folder)), with("b", 0)); });
  expect_error("8 bytes", [&] { simulate(resuming(in_folder(folder)), with("a", 0.0)); });
}

TEST(RunFiles, Finish_keeps_the_model_of_the_last_save_whichever_node_fails) {
  for_each_kill({"ssp(3)"}, seeds_each(), 0.5, [](const Config& job) {
    const test::TempFolder folder;
    Config config = in_folder(folder, job);
    config.simulation.checkpoints = false;
    simulate(config, [](hemiola::Run& run) {
      const Table table = run.table("t", {.rows = 9, .exact = true});
      for (const int epoch : run.epochs(4)) {
        for (const Examples block : run.blocks(360, 40)) table.push({block[0] / 40}, {1});
        if (epoch < 2) run.save();
      }
    });
    EXPECT_EQ(saved_values(folder, "t"), std::vector<float>(9, 2));
  });
}

TEST(RunFiles, Finish_keeps_a_model_that_was_saved_outside_of_epochs) {
  for (const int nodes : {1, 2}) {
    const test::TempFolder folder;
    simulate(in_folder(folder, {.nodes = nodes}), [](hemiola::Run& run) {
      const Table table = run.table("t", {.rows = 1});
      table.push({0}, {1});
      run.save();
      table.push({0}, {10});
    });
    EXPECT_EQ(saved_values(folder, "t").at(0), nodes);
  }
}

size_t count_warnings(Config config, const std::function<void(hemiola::Run&)>& work) {
  std::vector<LogMessage> logged;
  collect(config, logged);
  simulate(config, work);
  return static_cast<size_t>(std::ranges::count(logged, Level::warning, &LogMessage::level));
}

TEST(RunFiles, More_epochs_keep_the_saved_model_and_a_run_without_that_model_warns) {
  const auto with_epochs = [](int epochs) {
    return [epochs](hemiola::Run& run) {
      const Table table = run.table("t", {.rows = 1});
      for (const int epoch : run.epochs(epochs)) {
        table.push({0}, {1});
        if (epoch == 0) run.save();
      }
    };
  };
  const test::TempFolder folder;
  simulate(in_folder(folder), with_epochs(2));
  EXPECT_EQ(count_warnings(resuming(in_folder(folder)), with_epochs(4)), 0U);
  EXPECT_EQ(saved_values(folder, "t").at(0), 1);

  const test::TempFolder other_folder;
  Config elsewhere = in_folder(other_folder);
  elsewhere.resume = in_folder(folder).folder;
  EXPECT_EQ(count_warnings(elsewhere, with_epochs(5)), 1U);
  EXPECT_EQ(saved_values(other_folder, "t").at(0), 5);
}

TEST(RunFiles, A_save_that_fails_causes_a_warning) {
  const test::TempFolder folder;
  const auto work = [&](hemiola::Run& run) {
    run.table("t", {.rows = 1});
    folder.write("run/model", "a file in the place of the folder");
    run.save();
    std::filesystem::remove(folder.path("run/model"));
  };
  // The second warning says that finish() has saved the last model instead.
  EXPECT_EQ(count_warnings(in_folder(folder), work), 2U);
}

TEST(RunFiles, Finish_does_not_keep_an_earlier_model_in_place_of_one_that_could_not_be_written) {
  const test::TempFolder folder;
  simulate(in_folder(folder), [](hemiola::Run& run) {
    const Table table = run.table("t", {.rows = 100'000});
    table.push({0}, {1});
    run.save();
    table.push({0}, {10});
    const test::FileSizeLimit full_disk(100'000);
    run.save();
  });
  EXPECT_EQ(saved_values(folder, "t").at(0), 11);
}

TEST(RunFiles, A_model_from_before_a_resume_does_not_stand_in_for_one_that_could_not_be_written) {
  const test::TempFolder folder;
  const auto work = [](hemiola::Run& run, bool is_resumed) {
    const Table table = run.table("t", {.rows = 100'000});
    table.push({0}, {1});
    run.checkpoint();
    table.push({0}, {is_resumed ? 200.0F : 100.0F});  // repeated training may end differently
    std::optional<test::FileSizeLimit> full_disk;
    if (is_resumed) full_disk.emplace(100'000);
    run.save();
    if (!is_resumed) throw Error("a crash");
    table.push({0}, {10});
  };
  EXPECT_THROW(simulate(in_folder(folder), [&](hemiola::Run& run) { work(run, false); }), Error);
  simulate(resuming(in_folder(folder)), [&](hemiola::Run& run) { work(run, true); });
  EXPECT_EQ(saved_values(folder, "t").at(0), 211);
}

TEST(RunFiles, Asking_for_checkpoints_while_they_are_turned_off_causes_one_warning) {
  const test::TempFolder folder;
  const auto work = [&](hemiola::Run& run) {
    run.table("t", {.rows = 1});
    run.checkpoint();
    run.checkpoint();
  };
  EXPECT_EQ(count_warnings(in_folder(folder, {.settings = {"checkpoint.every=none"}}), work), 1U);
}

TEST(RunFiles, A_program_is_told_that_its_replicas_restart_from_their_mean) {
  const test::TempFolder folder;
  const auto work = [](hemiola::Run& run) {
    run.table("t", {.rows = 4});
    for ([[maybe_unused]] const int epoch : run.epochs(5 - run.workers())) run.step();
  };
  simulate(in_folder(folder, {.nodes = 3, .scheme = "local(2)"}), work);
  Config config = resuming(in_folder(folder, {.nodes = 2, .scheme = "local(2)"}));
  std::vector<TextOutput> printed;
  collect(config, printed);
  simulate(config, work);
  EXPECT_TRUE(std::ranges::any_of(printed, [](const TextOutput& output) {
    return output.text.find("starts from their mean") != std::string::npos;
  }));
}

// The job stops at the beginning of once(). Node 2 fails at various moments of that shutdown.
TEST(RunFiles, A_stopped_job_does_not_run_a_function_that_its_checkpoint_has_not_recorded) {
  for (int i = 0; i < 12; ++i) {
    const test::TempFolder folder;
    std::stop_source stop;
    int calls = 0;
    const auto work = [&](hemiola::Run& run) {
      run.table("t", {.rows = 1});
      run.barrier();
      stop.request_stop();
      run.spend(1);
      run.once([&] { ++calls; });
    };
    Config config = in_folder(folder, {.nodes = 3, .stop = stop.get_token()});
    config.simulation.latency = 0.01;
    config.simulation.kills = {{2, 1.4 + 0.03 * i}};
    expect_error(ErrorCode::interrupted, [&] { simulate(config, work); });
    simulate(resuming(in_folder(folder, {.nodes = 3})), work);
    EXPECT_EQ(calls, 1) << i;
  }
}

}  // namespace
}  // namespace hemiola::runtime
