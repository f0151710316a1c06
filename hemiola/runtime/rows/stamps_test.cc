// Tests that an exactly-once table counts each push once, across failures and resumes.
#include <gtest/gtest.h>

#include <stop_token>

#include "hemiola/core/random.h"
#include "hemiola/runtime/programs_for_test.h"

namespace hemiola::runtime {
namespace {

// Every block pushes to every row, so a worker soon overwrites all of its stamps.
struct CountingInFewRows {
  static constexpr size_t kRows = 8;

  void operator()(Run& run) {
    const Table table =
        run.table("counts", {.rows = run.seed() % 2 ? kRows : 0, .exactly_once = true});
    for (const Examples block : run.blocks(examples, 2 * kRows)) {
      for (const size_t example : block) {
        table.push({example % kRows}, {1});
        run.step(1);
        if (after_step) after_step(run);
      }
    }
    EXPECT_EQ(run.totals().examples, examples);
    run.once([&] {
      counts.clear();
      for (size_t row = 0; row < kRows; ++row) counts.push_back(table.pull({row})[0][0]);
    });
  }

  void expect_exact() const { EXPECT_EQ(counts, std::vector<float>(kRows, examples / kRows)); }

  size_t examples = 0;
  std::function<void(Run&)> after_step = {};
  std::vector<float> counts = {};
};

void for_each_table_job(const std::function<void(Config, Random&)>& test) {
  uint64_t seed = test::first_seed() - 1;
  for (const char* scheme : {"ssp(3)", "bsp", "bsp strict", "essp(2)", "async"}) {
    for (uint64_t i = 0; i < seeds_each() / 2; ++i) {
      SCOPED_TRACE(std::string(scheme) + ", seed " + std::to_string(++seed));
      Random random(seed);
      const Config job{.nodes = 2 + static_cast<int>(random.below(3)),
                       .workers = 1 + static_cast<int>(random.below(2)),
                       .scheme = scheme,
                       .seed = seed};
      EXPECT_NO_THROW(test(silent(job), random));
    }
  }
}

// A block takes 1.6 s. Within a burst of three failures there is time to renew the backups, but not
// for a block. The replacements are admitted before the second burst.
CountingInFewRows replace_nodes_in_quick_succession(Config& job, Random& random) {
  job.nodes = 4;
  job.simulation = {.ns_per_example = 1e8, .spread = 0.2};
  std::vector<uint32_t> nodes = {0, 1, 2, 3};
  for (double at : {random.uniform(0.1, 2), random.uniform(16, 18)}) {
    shuffle(nodes, random);
    for (const uint32_t node : std::span(nodes).first(3)) {
      job.simulation.kills.push_back({node, at});
      job.simulation.restarts.push_back({node, at + random.uniform(0.01, 0.3)});
      at += random.uniform(0.7, 1.3);
    }
  }
  return {.examples = static_cast<size_t>(224 * job.nodes * job.workers)};
}

TEST(Stamps, A_push_counts_once_when_nodes_fail_faster_than_blocks_are_repeated) {
  for_each_table_job([](Config job, Random& random) {
    CountingInFewRows counting = replace_nodes_in_quick_succession(job, random);
    EXPECT_EQ(simulate(job, std::ref(counting)).nodes_lost, job.simulation.kills.size());
    counting.expect_exact();
  });
}

TEST(Stamps, A_checkpoint_after_such_failures_has_no_half_done_block) {
  for_each_table_job([](Config job, Random& random) {
    const test::TempFolder folder;
    CountingInFewRows counting = replace_nodes_in_quick_succession(job, random);
    const double stop_at = job.simulation.kills.back().at + random.uniform(0, 1);
    std::stop_source stop;
    job.stop = stop.get_token();
    counting.after_step = [&](hemiola::Run& run) {
      if (run.now() >= stop_at) stop.request_stop();
    };
    expect_error(ErrorCode::interrupted,
                 [&] { simulate(in_folder(folder, job), std::ref(counting)); });
    simulate(resuming(in_folder(folder, {.nodes = 2, .seed = job.seed})), std::ref(counting));
    counting.expect_exact();
  });
}

TEST(Stamps, A_replacement_takes_blocks_in_the_pass_in_which_it_joins) {
  for_each_table_job([](Config job, Random&) {
    job.simulation = {.ns_per_example = 1e8, .kills = {{1, 0.8}}, .restarts = {{1, 1}}};
    bool has_worked = false;
    CountingInFewRows counting{.examples = static_cast<size_t>(96 * job.nodes * job.workers)};
    counting.after_step = [&](hemiola::Run& run) {
      has_worked |= run.id() == job.workers && run.now() > 5;
    };
    simulate(job, std::ref(counting));
    counting.expect_exact();
    EXPECT_TRUE(has_worked);
  });
}

TEST(Stamps, An_exact_table_has_each_push_once_whichever_node_fails) {
  uint64_t seed = 0, runs_with_double_counts = 0;
  for (const char* scheme : {"ssp(3)", "bsp", "bsp strict", "essp(2)", "async"}) {
    for (uint64_t i = 0; i < seeds_each(); ++i) {
      SCOPED_TRACE(std::string(scheme) + ", seed " + std::to_string(++seed));
      Counting counting;
      EXPECT_EQ(simulate(with_a_kill(seed, scheme), std::ref(counting)).nodes_lost, 1U);
      counting.expect_exact();
      runs_with_double_counts += counting.plain != counting.exact;
    }
  }
  EXPECT_GT(runs_with_double_counts, 0U)
      << "negative control: without stamps some pushes count twice";
}

TEST(Stamps, An_exact_table_has_each_push_once_when_two_nodes_fail_in_one_epoch) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Random random(seed);
    const double first = random.uniform(0.1, 0.3);
    Config config = silent({.nodes = 2, .workers = 2, .scheme = "bsp strict", .seed = seed});
    config.simulation = {.ns_per_example = 1e7,
                         .kills = {{1, first}, {0, first + 0.5}},
                         .restarts = {{1, first + 0.01}}};
    constexpr size_t kExamples = 800, kRows = 5;  // every block pushes to every row
    std::vector<float> counts;
    const Result result = simulate(config, [&](hemiola::Run& run) {
      const Table table = run.table("counts", {.rows = kRows, .exactly_once = true});
      for (const Examples block : run.blocks(kExamples, 10)) {
        for (const size_t example : block) {
          table.push({example % kRows}, {1});
          run.step(1);
        }
      }
      run.once([&] { counts = table.values(); });
    });
    EXPECT_EQ(result.nodes_lost, 2U);
    EXPECT_EQ(counts, std::vector<float>(kRows, kExamples / kRows));
  }
}

TEST(Stamps, Pushes_to_an_exact_table_inside_once_are_not_doubled_if_the_worker_fails) {
  int actions = 0;
  simulate(silent({.nodes = 3, .simulation = {.ns_per_example = 1e7, .kills = {{0, 0.5}}}}),
           [&](hemiola::Run& run) {
             const Table table = run.table("t", {.rows = 9, .exactly_once = true});
             run.once([&] {
               ++actions;
               for (int i = 0; i < 90; ++i) table.push({i % 9}, {1}), run.step();
             });
             EXPECT_EQ(table.values(), std::vector<float>(9, 10));
           });
  EXPECT_EQ(actions, 2);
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
      const Table table = run.table("counts", {.rows = kRows, .exactly_once = true});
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
      for (const size_t epoch : run.epochs(kPushes / kPushesPerCall)) {
        run.once([&] {
          for (size_t i = 0; i < kPushesPerCall; ++i) push(epoch * kPushesPerCall + i);
        });
      }
    });
  });
}

// Node 2 holds the backups of node 1, so some rows are lost when both fail at once.
TEST(Stamps, A_job_that_loses_rows_of_an_exact_table_ends_and_is_exact_after_a_resume) {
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

TEST(Stamps, Resuming_does_not_mistake_the_stamps_of_an_exact_table_for_optimizer_state) {
  const test::TempFolder folder;
  const auto with_state = [](uint64_t floats) {
    return [floats](hemiola::Run& run) {
      run.table("t", {.rows = 9, .state_dim = floats, .exactly_once = true});
      for ([[maybe_unused]] const int epoch : run.epochs(1)) run.step();
    };
  };
  simulate(in_folder(folder, {.nodes = 3}), with_state(0));
  expect_error("another model",
               [&] { simulate(resuming(in_folder(folder, {.nodes = 2})), with_state(2)); });
}

TEST(Stamps, Rows_of_an_exact_table_roll_back_to_a_checkpoint_of_another_number_of_nodes) {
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

TEST(Stamps, Blocks_that_are_repeated_on_other_data_count_again_in_an_exact_table) {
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

}  // namespace
}  // namespace hemiola::runtime
