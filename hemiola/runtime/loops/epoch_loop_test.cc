#include <gtest/gtest.h>

#include <map>
#include <set>

#include "hemiola/runtime/programs_for_test.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"

namespace hemiola::runtime {
namespace {

// Tracks the iterations that all workers begin. Each iteration has a collective operation.
struct Iterations {
  // `result_hash` covers all results so far, and must be the same on every worker.
  void begin(int iteration, uint64_t result_hash, int& previous) {
    EXPECT_EQ(result_hashes.emplace(iteration, result_hash).first->second, result_hash)
        << "iteration " << iteration;
    EXPECT_GE(iteration, result_hashes.rbegin()->first) << "an earlier iteration is repeated";
    jumps += iteration > previous + 1;
    previous = iteration;
  }

  std::map<int, uint64_t> result_hashes;
  int jumps = 0;  // how often a worker has skipped iterations
};

// Takes about 0.1 s in a job of with_a_kill(). The result depends on which workers take part, so a
// replacement process cannot compute it by itself.
uint64_t compute_together(Run& run) {
  run.step(100 / run.workers());
  return static_cast<uint64_t>(run.sum(1.0 + run.id()));
}

TEST(EpochLoop, A_replacement_continues_an_endless_loop_from_registered_state) {
  int jumps = 0;
  for_each_kill({"ssp(3)", "bsp", "allreduce"}, seeds_each(), 1, [&](const Config& config) {
    Iterations seen;
    simulate(config, [&](hemiola::Run& run) {
      uint64_t result_hash = 0;
      const Table table = run.table("t", {.rows = 1});
      std::string text;
      int previous = -1;
      run.state("trail", result_hash);
      run.state("text", [&] { return text; }, [&](std::string_view saved) { text = saved; });
      const uint64_t before = static_cast<uint64_t>(run.sum(1.0 + run.id()));
      for (const int epoch : run.epochs()) {
        seen.begin(epoch, mix(result_hash, before), previous);
        result_hash = mix(result_hash, compute_together(run));
        text += 'a';
        table.push({0}, {1});
        if (epoch == 17) break;
      }
      seen.begin(18, mix(result_hash, compute_together(run)), previous);
      EXPECT_EQ(text, std::string(18, 'a'));
      EXPECT_EQ(run.history().size(), 18u);
    });
    jumps += seen.jumps;
  });
  EXPECT_GT(jumps, 0);
}

TEST(EpochLoop, A_loop_with_its_own_clock_keeps_the_pushes_of_surviving_nodes) {
  for_each_kill({"ssp(2)", "bsp", "async"}, seeds_each(), 0.5, [](const Config& config) {
    const auto killed = static_cast<int>(config.simulation.kills[0].node);
    simulate(config, [&](hemiola::Run& run) {
      const Table clocks = run.table("clocks", {.rows = static_cast<uint64_t>(run.workers())});
      const bool survives = run.id() / config.workers != killed;
      for (const int epoch : run.epochs(10)) {
        for (int clock = 10 * epoch; clock < 10 * (epoch + 1); ++clock) {
          const float own = clocks.pull({run.id()})[0][0];
          EXPECT_TRUE(!survives || own == static_cast<float>(clock)) << own << " at " << clock;
          clocks.push({run.id()}, {1});
          run.step(32 / run.workers());
        }
      }
      const std::vector<float> all = clocks.values();
      for (int id = 0; id < run.workers(); ++id) {
        EXPECT_TRUE(id / config.workers == killed || all[id] == 100) << all[id];
      }
    });
  });
}

TEST(EpochLoop, A_checkpoint_does_not_grow_with_the_sums_of_earlier_epochs) {
  const auto manifest_bytes = [](int iterations) {
    const test::TempFolder folder;
    simulate(in_folder(folder, {.nodes = 2}), [&](hemiola::Run& run) {
      for ([[maybe_unused]] const int epoch : run.epochs(1)) {
        for (int i = 0; i < iterations; ++i) run.sum(1);
      }
    });
    const std::string newest = checkpoints_in(folder.path("run/checkpoints")).at(0).path;
    return std::filesystem::file_size(newest + "/manifest.json");
  };
  EXPECT_LT(manifest_bytes(10'000), manifest_bytes(10) + 100);
}

TEST(EpochLoop, Misuse_of_state_and_epochs_is_rejected_with_an_explanation) {
  const auto expect_rejected = [](const std::string& words,
                                  const std::function<void(hemiola::Run&)>& work) {
    expect_error(words, [&] { simulate(silent({.nodes = 2}), work); });
  };
  int variable = 0;
  expect_rejected("twice",
                  [&](hemiola::Run& run) { run.state("a", variable), run.state("a", variable); });
  expect_rejected("too late", [&](hemiola::Run& run) {
    for ([[maybe_unused]] const int epoch : run.epochs(1)) run.state("a", variable);
  });
  expect_rejected("nested", [](hemiola::Run& run) {
    for (const int epoch : run.epochs(2)) run.epochs(epoch).begin();
  });
  expect_rejected("only one loop", [](hemiola::Run& run) {
    for ([[maybe_unused]] const int epoch : run.epochs(2)) run.step();
    run.epochs(1).begin();
  });
  expect_rejected("into once()", [](hemiola::Run& run) {
    const Table table = run.table("t", {.rows = 1});
    if (run.id() == 1) table.push({0}, {1});
    run.epochs(1).begin();
  });
  expect_rejected("64 MB", [](hemiola::Run& run) {
    for (int i = 0; i < 65; ++i) run.sum(std::vector<double>(1 << 17));
    run.epochs(1).begin();
  });
}

// Node 2 fails and asks to rejoin while the replacement of node 1 is on its way to the position.
TEST(EpochLoop, A_join_right_after_a_replacement_does_not_change_its_epoch) {
  for (int i = 0; i < 12 && !HasFailure(); ++i) {
    SCOPED_TRACE(i);
    Config config = silent({.nodes = 4, .scheme = "ssp(3)"});
    config.simulation = {.ns_per_example = 4e6,
                         .bytes_per_second = 1e6,
                         .kills = {{1, 2.0}, {2, 3.0}},
                         .restarts = {{1, 2.5}, {2, 3.005 + 0.005 * i}}};
    Iterations seen;
    simulate(config, [&](hemiola::Run& run) {
      std::vector<float> weights(10'000);
      run.replica("weights", weights);
      run.barrier();
      run.spend(1);
      int previous = -1;
      for (const int epoch : run.epochs(20)) {
        seen.begin(epoch, 0, previous);
        compute_together(run);
      }
      EXPECT_EQ(run.history().size(), 20u);
      run.finish();
    });
  }
}

TEST(EpochLoop, Workers_with_different_numbers_of_epochs_get_an_error) {
  for (const bool zero_copy : {false, true}) {
    const test::TempFolder folder;
    const auto work = [&](hemiola::Run& run) {
      run.table("t", {.rows = 1});
      for ([[maybe_unused]] const int epoch : run.epochs(2 + run.id())) {
        if (zero_copy) run.for_each_block({.blocks = {{1}, {1}}}, [](Block&) {});
      }
    };
    expect_error("in the same order", [&] { simulate(in_folder(folder, {.nodes = 2}), work); });
  }
}

TEST(EpochLoop, A_finished_run_resumes_with_more_equally_many_or_fewer_epochs) {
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
  EXPECT_EQ(trained_with(5), std::set{4});
  EXPECT_EQ(trained_with(3), std::set<int>());
  EXPECT_EQ(trained_with(6), std::set{5});
  EXPECT_EQ(finished.back().epochs, 6u);
  EXPECT_EQ(reported.size(), 6u);
  EXPECT_EQ(std::ranges::count(folder.read("run/metrics.jsonl"), '\n'), 6);
}

TEST(EpochLoop, An_endless_loop_that_tests_for_its_end_first_skips_no_epoch_when_it_is_resumed) {
  const test::TempFolder folder;
  const Config job = in_folder(folder, {.nodes = 2});
  for (const int iterations : {10, 20, 20}) {
    simulate(iterations == 10 ? job : resuming(job), [&](hemiola::Run& run) {
      const Table table = run.table("t", {.rows = 1});
      for (const int epoch : run.epochs()) {
        if (epoch >= iterations) break;
        table.push({0}, {1});
        run.step();
      }
      run.log({{"after", 1}});
      run.barrier();
      for (const EpochRecord& record : run.history()) {
        EXPECT_EQ(record.metrics.size(), static_cast<int>(record.epoch) == iterations ? 1u : 0u);
      }
    });
    EXPECT_EQ(saved_values(folder, "t").at(0), 2 * iterations);
  }
}

TEST(EpochLoop, The_last_epoch_of_an_endless_loop_counts_if_it_has_only_changed_a_variable) {
  const test::TempFolder folder;
  for (const int first : {0, 1}) {
    simulate(first == 0 ? in_folder(folder) : resuming(in_folder(folder)), [&](hemiola::Run& run) {
      int done = 0;
      run.state("done", done);
      for (const int epoch : run.epochs()) {
        EXPECT_EQ(epoch, first);
        EXPECT_EQ(done++, first);
        break;
      }
      run.finish();
    });
  }
}

TEST(EpochLoop, Changes_after_the_end_or_a_break_do_not_reach_the_checkpoint) {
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

TEST(EpochLoop, A_run_that_gives_up_its_unfinished_epoch_keeps_the_metrics_that_it_logs) {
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

TEST(EpochLoop, A_run_that_is_stopped_in_an_epoch_resumes_with_fewer_epochs) {
  const test::TempFolder folder;
  const Config config = in_folder(folder, {.nodes = 2});
  stop_counting(config, 300);
  Counting counting{.epochs = 1, .after_step = [](auto&, int) { ADD_FAILURE(); }};
  simulate(resuming(config), std::ref(counting));
  EXPECT_EQ(counting.total, Counting::kExamples);
}

}  // namespace
}  // namespace hemiola::runtime
