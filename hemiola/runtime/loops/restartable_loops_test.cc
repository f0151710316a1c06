// Tests that a replacement process continues at the right iteration of epochs() and of loops with
// commit().
#include <gtest/gtest.h>

#include <algorithm>
#include <array>

#include "hemiola/cluster/progress_log.h"
#include "hemiola/runtime/programs_for_test.h"
#include "hemiola/storage/checkpoint_folder.h"

namespace hemiola::runtime {
namespace {

// Tracks the iterations that all workers begin. Each iteration has a collective operation.
struct Iterations {
  // `result_hash` covers all results so far, and must be the same on every worker.
  void begin(int iteration, uint64_t result_hash, int& previous) {
    EXPECT_EQ(result_hashes.emplace(iteration, result_hash).first->second, result_hash)
        << "iteration " << iteration;
    // The others may be in the next iteration, whose restart point has not been recorded yet.
    EXPECT_GE(iteration + 1, result_hashes.rbegin()->first) << "an earlier iteration is replayed";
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

TEST(RestartableLoops, A_replacement_continues_two_loops_of_epochs_from_registered_state) {
  int jumps = 0;
  for_each_kill({"ssp(3)", "bsp", "allreduce"}, seeds_each(), 1, [&](const Config& config) {
    Iterations seen;
    simulate(config, [&](hemiola::Run& run) {
      uint64_t result_hash = 0;
      std::string text;
      int previous = -1;
      run.state("trail", result_hash);
      run.state(
          "text", [&] { return text; }, [&](std::string_view saved) { text = saved; });
      const uint64_t before = compute_together(run);
      for (const int epoch : run.epochs(100)) {
        seen.begin(epoch, mix(result_hash, before), previous);
        result_hash = mix(result_hash, compute_together(run));
        text += 'a';
        if (epoch == 5) break;
      }
      const uint64_t between = compute_together(run);
      for (const int epoch : run.epochs(12)) {
        seen.begin(6 + epoch, mix(result_hash, before, between), previous);
        result_hash = mix(result_hash, compute_together(run));
        text += 'b';
      }
      seen.begin(18, mix(result_hash, compute_together(run)), previous);
      EXPECT_EQ(text, "aaaaaabbbbbbbbbbbb");
      EXPECT_EQ(run.history().size(), 18u);
    });
    jumps += seen.jumps;
  });
  EXPECT_GT(jumps, 0);
}

TEST(RestartableLoops, A_replacement_continues_a_loop_with_commit_and_the_epochs_after_it) {
  int jumps = 0;
  for_each_kill({"ssp(3)", "async", "local(4)"}, seeds_each(), 1, [&](const Config& config) {
    Iterations seen;
    simulate(config, [&](hemiola::Run& run) {
      struct {
        uint64_t result_hash = 0;
        int64_t i = 0;
      } state;
      int previous = -1;
      run.state("state", state);
      const uint64_t before = compute_together(run);
      for (; state.i < 8; ++state.i) {
        run.commit();
        // A replacement always passes through the last iteration of such a loop.
        if (state.i < 7)
          seen.begin(static_cast<int>(state.i), mix(state.result_hash, before), previous);
        state.result_hash = mix(state.result_hash, compute_together(run));
      }
      for (const int epoch : run.epochs(10)) {
        seen.begin(7 + epoch, mix(state.result_hash, before), previous);
        state.result_hash = mix(state.result_hash, compute_together(run));
      }
    });
    EXPECT_EQ(seen.result_hashes.size(), 17u);
    jumps += seen.jumps;
  });
  EXPECT_GT(jumps, 0);
}

TEST(RestartableLoops, A_loop_with_its_own_clock_keeps_the_pushes_of_surviving_nodes) {
  for_each_kill({"ssp(2)", "bsp", "async"}, seeds_each(), 0.5, [](const Config& config) {
    const auto killed = static_cast<int>(config.simulation.kills[0].node);
    simulate(config, [&](hemiola::Run& run) {
      const Table clocks = run.table("clocks", {.rows = static_cast<uint64_t>(run.workers())});
      const bool survives = run.id() / config.workers != killed;
      int clock = 0;
      for (run.state("clock", clock); clock < 100; ++clock) {
        run.commit();
        const float own = clocks.pull({run.id()})[0][0];
        EXPECT_TRUE(!survives || own == static_cast<float>(clock)) << own << " at " << clock;
        clocks.push({run.id()}, {1});
        run.step(32 / run.workers());
        if (clock % 10 == 9) run.barrier();
      }
      const std::vector<float> all = clocks.values();
      for (int id = 0; id < run.workers(); ++id) {
        EXPECT_TRUE(id / config.workers == killed || all[id] == 100) << all[id];
      }
    });
  });
}

TEST(RestartableLoops, A_replacement_continues_with_the_replica_of_the_others) {
  for_each_kill({"allreduce", "local(4)", "bsp"}, seeds_each() / 2, 1, [](const Config& config) {
    simulate(config, [](hemiola::Run& run) {
      std::vector<float> x(3);
      run.replica("x", x);
      int i = 0;
      for (run.state("i", i); i < 20; ++i) {
        run.commit();
        x[0] += 1;
        compute_together(run);
      }
      const double own = x[0];
      const auto sums = run.sum({1, own});
      EXPECT_EQ(sums[1], sums[0] * x[0]);
      EXPECT_NEAR(x[0], 20, 1.01);  // an interrupted iteration may count in part
      run.finish();
    });
  });
}

TEST(RestartableLoops, The_log_and_the_checkpoints_do_not_grow_with_the_iterations) {
  const auto manifest_bytes = [](int iterations) {
    const test::TempFolder folder;
    simulate(in_folder(folder, {.nodes = 2}), [&](hemiola::Run& run) {
      int i = 0;
      for (run.state("i", i); i < iterations; ++i) run.commit(), run.sum(1);
      run.checkpoint();
    });
    const std::string newest = checkpoints_in(folder.path("run/checkpoints")).at(0).path;
    EXPECT_LE(read_manifest(newest).progress_log->totals().size(), 3u);
    return std::filesystem::file_size(newest + "/manifest.json");
  };
  EXPECT_LT(manifest_bytes(10'000), manifest_bytes(10) + 100);
}

TEST(RestartableLoops, Misuse_of_state_commit_and_epochs_is_rejected_with_an_explanation) {
  const auto expect_rejected = [](const std::string& words,
                                  const std::function<void(hemiola::Run&)>& work) {
    expect_error(words, [&] { simulate(silent({.nodes = 2}), work); });
  };
  int variable = 0;
  expect_rejected("twice",
                  [&](hemiola::Run& run) { run.state("a", variable), run.state("a", variable); });
  expect_rejected("too late", [&](hemiola::Run& run) { run.commit(), run.state("a", variable); });
  expect_rejected("nested", [](hemiola::Run& run) {
    for (const int epoch : run.epochs(2)) run.epochs(epoch).begin();
  });
  expect_rejected("commits automatically", [](hemiola::Run& run) {
    for ([[maybe_unused]] const int epoch : run.epochs(2)) run.commit();
  });
}

// After its jump to a restart point, a replacement reads the program's replica from the tables.
// Node 2 fails while the replacement of node 1 prepares its loop, which empties the caches, and
// rejoins at various times. The network is so slow that some of these joins happen during the read
// of the replica.
TEST(RestartableLoops, A_join_during_the_jump_of_a_replacement_does_not_change_its_epoch) {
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

TEST(RestartableLoops, Workers_with_different_numbers_of_epochs_get_an_error) {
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

// Two loops with commit(), which count their iterations in the two rows of a table.
struct TwoLoops {
  void operator()(hemiola::Run& run) const {
    const Table counts = run.table("counts", {.rows = 2});
    std::array<int, 2> done = {0, 0};
    run.state("done", done);
    const auto iterate = [&](int loop) {
      if (run.id() == 0) counts.push({loop}, {1});
      run.step();
      run.checkpoint();
      if (loop == 1 && done[1] == failing_iteration) throw Error("enough");
      ++done[loop];
    };
    if (names_loops) {
      for (const int loop : {0, 1}) {
        while (done[loop] < iterations[loop]) run.commit(std::to_string(loop)), iterate(loop);
      }
    } else {
      while (done[0] < iterations[0]) run.commit(), iterate(0);
      while (done[1] < iterations[1]) run.commit(), iterate(1);
    }
    EXPECT_EQ(done, iterations);
    if (ends_with_checkpoint) run.checkpoint();
  }

  std::array<int, 2> iterations;
  bool names_loops = false;
  int failing_iteration = -1;  // of the second loop
  bool ends_with_checkpoint = false;
};

TEST(RestartableLoops, A_resumed_run_continues_in_the_second_of_two_loops_with_commit) {
  for (const bool names_loops : {false, true}) {
    const test::TempFolder folder;
    const Config job = in_folder(folder, {.nodes = 2});
    expect_error("enough", [&] { simulate(job, TwoLoops{{3, 6}, names_loops, 2}); });
    simulate(resuming(job), TwoLoops{{3, 6}, names_loops});
    EXPECT_EQ(saved_values(folder, "counts"), (std::vector<float>{3, 6}));
    simulate(resuming(job), TwoLoops{{3, 8}, names_loops});
    EXPECT_EQ(saved_values(folder, "counts"), (std::vector<float>{3, 8}));
    expect_error("after this loop", [&] {
      simulate(resuming(job), TwoLoops{{4, 8}, names_loops});
    });
  }
}

TEST(RestartableLoops, A_replacement_continues_in_the_right_one_of_two_loops_with_commit) {
  for_each_kill({"ssp(3)", "allreduce"}, seeds_each(), 1, [](const Config& config) {
    simulate(config, [](hemiola::Run& run) {
      std::array<int, 2> done = {0, 0};
      run.state("done", done);
      for (; done[0] < 4; ++done[0]) run.commit(), compute_together(run);
      for (; done[1] < 12; ++done[1]) run.commit(), compute_together(run);
      EXPECT_EQ(done, (std::array{4, 12}));
    });
  });
}

TEST(RestartableLoops, A_finished_loop_with_commit_can_be_extended_whatever_followed_it) {
  for (const char* scheme : {"bsp", "allreduce"}) {
    for (const int barrier_interval : {1, 4}) {
      SCOPED_TRACE(testing::Message() << scheme << ", barrier interval " << barrier_interval);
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
            table.push({0}, {1});
            replica[0] += 1;
            run.step();
            if (i % barrier_interval == 0) run.barrier();
          }
          run.barrier();
          EXPECT_EQ(run.sum(iterations), 2 * iterations);
          run.finish();
        });
        const auto count = static_cast<float>(iterations);
        EXPECT_EQ(saved_values(folder, "table"), std::vector{2 * count});
        EXPECT_EQ(saved_values(folder, "replica"), std::vector{count});
      }
    }
  }
}

// A program that calls checkpoint() every few minutes does not call it again in the iteration that
// it replays.
TEST(RestartableLoops, A_resumed_loop_with_commit_need_not_repeat_the_call_of_checkpoint) {
  const test::TempFolder folder;
  Config job = in_folder(folder);
  const auto work = [&](hemiola::Run& run) {
    const Table table = run.table("t", {.rows = 1});
    int i = 0;
    for (run.state("i", i); i < 10; ++i) {
      run.commit();
      if (run.id() == 0) table.push({0}, {1});
      run.step();
      if (i == 4 && !job.resume) run.checkpoint(), throw Error("enough");
    }
  };
  expect_error("enough", [&] { simulate(job, work); });
  simulate(job = resuming(job), work);
  EXPECT_EQ(saved_values(folder, "t").at(0), 10);
}

TEST(RestartableLoops, A_program_that_alternates_between_two_calls_of_commit_gets_one_warning) {
  for (const bool alternates : {false, true}) {
    Config config = silent({.nodes = 2});
    std::vector<LogMessage> messages;
    collect(config, messages);
    simulate(config, [&](hemiola::Run& run) {
      for (int i = 0; i < 300; ++i) run.commit(alternates && i % 2 == 1 ? "odd" : "even");
    });
    EXPECT_EQ(std::ranges::count(messages, Level::warning, &LogMessage::level), alternates ? 1 : 0);
  }
}

TEST(RestartableLoops, A_loop_with_commit_can_be_extended_from_zero_iterations) {
  const test::TempFolder folder;
  const Config job = in_folder(folder, {.nodes = 2});
  simulate(job, TwoLoops{.iterations = {3, 0}, .ends_with_checkpoint = true});
  simulate(resuming(job), TwoLoops{.iterations = {3, 4}, .ends_with_checkpoint = true});
  EXPECT_EQ(saved_values(folder, "counts"), (std::vector<float>{3, 4}));
}

TEST(RestartableLoops, A_replacement_may_take_more_iterations_than_the_log_has) {
  for_each_kill({"ssp(3)"}, seeds_each(), 1, [](const Config& config) {
    simulate(config, [](hemiola::Run& run) {
      for (int i = 0; i < 3; ++i) run.commit();  // `i` is not restored, like the time of day
      run.barrier();
      for (int i = 0; i < 14; ++i) compute_together(run);
    });
  });
}

// The failures are spread over the replay, and over the first new iterations.
TEST(RestartableLoops, A_loop_with_commit_is_extended_although_a_node_is_replaced_at_once) {
  for (int attempt = 0; attempt < 12 && !HasFailure(); ++attempt) {
    SCOPED_TRACE(attempt);
    const test::TempFolder folder;
    Config job = in_folder(folder, {.nodes = 3});
    const auto work = [&](hemiola::Run& run) {
      const Table counts = run.table("counts", {.rows = 1});
      int i = 0;
      for (run.state("i", i); i < (job.resume ? 8 : 3); ++i) {
        run.commit();
        if (run.id() == 0) counts.push({0}, {1});
        run.spend(0.01);
        const std::vector<double> sums = run.sum({1, 1.0 * i});
        EXPECT_EQ(sums[1], sums[0] * i);
      }
      run.sum({1, 0});
    };
    simulate(job, work);
    job = resuming(job);
    job.simulation.kills = {{2, 0.002 + 0.003 * attempt}};
    job.simulation.restarts = {{2, 0.003 + 0.003 * attempt}};
    EXPECT_EQ(simulate(job, work).nodes_lost, 1u);
    EXPECT_EQ(saved_values(folder, "counts").at(0), 8);
  }
}

TEST(RestartableLoops, A_loop_with_commit_does_not_restore_the_point_of_a_later_loop_over_epochs) {
  const test::TempFolder folder;
  Config job = in_folder(folder);
  const auto work = [&](hemiola::Run& run) {
    run.table("t", {.rows = 1});
    if (job.resume) run.commit();
    for ([[maybe_unused]] const int epoch : run.epochs(2)) run.step();
  };
  simulate(job, work);
  expect_error("after this loop", [&] { simulate(job = resuming(job), work); });
}

}  // namespace
}  // namespace hemiola::runtime
