#include <gtest/gtest.h>

#include <stop_token>

#include "hemiola/cluster/work/progress_log.h"
#include "hemiola/runtime/position/position.h"
#include "hemiola/runtime/programs_for_test.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"

namespace hemiola::runtime {
namespace {

TEST(PositionTracker, A_replacement_gets_the_recorded_sums_and_repeats_nothing) {
  int starts = 0, actions = 0;
  const Config config =
      silent({.nodes = 3,
              .simulation = {.ns_per_example = 1e7, .kills = {{0, 0.5}}, .restarts = {{0, 0.6}}}});
  const Result result = simulate(config, [&](hemiola::Run& run) {
    const Table table = run.table("t", {.rows = 1});
    EXPECT_EQ(run.sum(++starts), 1 + 2 + 3);
    run.once([&] { ++actions, table.push({0}, {3}); });
    for (const Examples block : run.blocks(300, 7)) run.add(static_cast<double>(block.size()));
    EXPECT_EQ(run.totals()[0], 300);
    EXPECT_EQ(table.values()[0], 3);
  });
  EXPECT_EQ(starts, 4);
  EXPECT_EQ(result.nodes_joined, 1U);
  EXPECT_EQ(actions, 1);
}

using Calls = std::function<void(Run&, const Table&)>;

// Has the checkpoint of a run that was stopped in the blocks of its only epoch.
class OnTheWay : public testing::Test {
 protected:
  OnTheWay() {
    const Config job =
        in_folder(folder_, {.stop = stop_.get_token(), .simulation = {.ns_per_example = 1e7}});
    expect_error(ErrorCode::interrupted, [&] {
      run_with(job, [](auto& run, auto& table) { run.sum(7), run.count_rows(table); });
    });
  }
  void run_with(const Config& job, const Calls& before_blocks) {
    simulate(job, [&](hemiola::Run& run) {
      const Table table = run.table("t", {.rows = 200});
      for ([[maybe_unused]] const int epoch : run.epochs(1)) {
        before_blocks(run, table);
        for (const Examples block : run.blocks(200, 1)) {
          EXPECT_TRUE(run.has_state());
          table.push(block, {1});
          stop_.request_stop();
        }
      }
    });
  }
  Config resumed() const { return resuming(in_folder(folder_, {.nodes = 2})); }

  const test::TempFolder folder_;
  std::stop_source stop_;
};

TEST_F(OnTheWay, Collective_operations_return_the_results_of_the_job_or_do_nothing) {
  run_with(resumed(), [](hemiola::Run& run, const Table& table) {
    EXPECT_EQ(run.sum(1), 7);
    EXPECT_EQ(run.count_rows(table), 200U);
    EXPECT_TRUE(run.owned_keys(table).empty());
    run.once([] { ADD_FAILURE(); });
    if (run.id() == 0) run.barrier(), run.save(), run.checkpoint();
    EXPECT_FALSE(run.has_state());
  });
  EXPECT_EQ(saved_values(folder_, "t"), std::vector<float>(200, 1));
}

TEST_F(OnTheWay, A_program_that_cannot_reach_the_position_is_refused) {
  const std::vector<Calls> deviations = {[](auto& run, auto&) { run.sum(1), run.sum(1); },
                                         [](auto& run, auto&) { run.sum({1, 2}); },
                                         [](auto&, auto& table) { table.push({0}, {1}); },
                                         [](auto&, auto& table) { table.edit({0}); },
                                         [](auto& run, auto&) { run.step(); },
                                         [](auto& run, auto&) { run.finish(); }};
  for (const Calls& calls : deviations)
    expect_error(ErrorCode::incompatible, [&] { run_with(resumed(), calls); });
  const auto without_blocks = [](hemiola::Run& run) {
    run.table("t", {.rows = 200});
    for ([[maybe_unused]] const int epoch : run.epochs(1)) run.barrier();
  };
  expect_error("lacks a loop", [&] { simulate(resumed(), without_blocks); });
}

TEST_F(OnTheWay, A_truncated_position_is_refused) {
  const Bytes bytes = Bytes::copy_of(
      text_in(checkpoints_in(folder_.path("run/checkpoints")).at(0).path + "/position.bin"));
  EXPECT_EQ(as_text(encode_position(decode_position(bytes))), as_text(bytes));
  for (size_t n = 0; n < bytes.size(); ++n)
    EXPECT_THROW(decode_position(bytes.slice(0, n)), Error) << n;
}

TEST(PositionTracker, A_checkpoint_of_a_program_without_epochs_is_refused_by_one_with_epochs) {
  const test::TempFolder folder;
  Config job = in_folder(folder);
  const auto work = [&](hemiola::Run& run) {
    const Table table = run.table("t", {.rows = 4});
    if (job.resume) run.epochs(1).begin();
    for (const Examples block : run.blocks(4, 1)) table.push(block, {1});
  };
  simulate(job, work);
  expect_error(ErrorCode::incompatible, [&] { simulate(job = resuming(job), work); });
}

TEST(PositionTracker, A_new_process_with_other_loops_leaves_and_the_job_continues) {
  for (const Counting& other : {Counting{.epochs = 4}, Counting{.block_size = 4}}) {
    Counting counting;
    int starts = 0;
    const Simulation faults{.ns_per_example = 3e7, .kills = {{1, 0.5}}, .restarts = {{1, 0.6}}};
    const Result result =
        simulate(silent({.nodes = 3, .simulation = faults}),
                 [&](hemiola::Run& run) { ++starts > 3 ? Counting(other)(run) : counting(run); });
    EXPECT_EQ(result.nodes_lost, 2U);
    counting.expect_exact();
  }
}

}  // namespace
}  // namespace hemiola::runtime
