#include <gtest/gtest.h>

#include <stop_token>

#include "hemiola/runtime/programs_for_test.h"

namespace hemiola::runtime {
namespace {

TEST(Boundaries, Epochs_without_inner_loops_resume_from_a_periodic_checkpoint_or_from_a_stop) {
  for (const bool stops : {false, true}) {
    const test::TempFolder folder;
    std::stop_source stop;
    Config config = in_folder(
        folder, {.nodes = 2, .settings = {"checkpoint.every=1 s"}, .stop = stop.get_token()});
    config.simulation.ns_per_example = 1e8;
    int first = -1;
    const auto work = [&](hemiola::Run& run) {
      const Table table = run.table("t", {.rows = 1});
      for (const int i : run.epochs(30)) {
        if (first < 0) first = i;
        table.push({0}, {1});
        run.step();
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

TEST(Boundaries, Asking_for_checkpoints_while_they_are_turned_off_causes_one_warning) {
  const test::TempFolder folder;
  const auto work = [&](hemiola::Run& run) {
    run.table("t", {.rows = 1});
    run.checkpoint();
    run.checkpoint();
  };
  EXPECT_EQ(count_warnings(in_folder(folder, {.settings = {"checkpoint.every=none"}}), work), 1U);
}

TEST(Boundaries, Asking_for_a_checkpoint_outside_the_loop_causes_one_warning) {
  for (const bool outside : {false, true}) {
    const test::TempFolder folder;
    const auto work = [&](hemiola::Run& run) {
      if (outside) run.checkpoint();
      for ([[maybe_unused]] const int epoch : run.epochs(2)) run.checkpoint();
      if (outside) run.checkpoint();
    };
    EXPECT_EQ(count_warnings(in_folder(folder, {.nodes = 2}), work), outside ? 1U : 0U);
  }
}

TEST(Boundaries, A_program_without_a_loop_stops_at_a_collective_operation_without_a_checkpoint) {
  const test::TempFolder folder;
  std::stop_source stop;
  const auto work = [&](hemiola::Run& run) {
    run.table("t", {.rows = 1}).push({0}, {1});
    stop.request_stop();
    run.spend(1);
    run.once([] { ADD_FAILURE(); });
  };
  expect_error(ErrorCode::interrupted,
               [&] { simulate(in_folder(folder, {.nodes = 2, .stop = stop.get_token()}), work); });
  EXPECT_EQ(saved_values(folder, "t").at(0), 2);
  EXPECT_FALSE(folder.has("run/checkpoints/ckpt-000001"));
}

// An example takes 10 ms.
Config replacing_node_1(int nodes, double at) {
  return silent(
      {.nodes = nodes,
       .simulation = {.ns_per_example = 1e7, .kills = {{1, at}}, .restarts = {{1, at + 0.1}}}});
}

TEST(Boundaries, After_a_push_outside_of_blocks_a_new_node_waits_for_the_next_epoch) {
  for (const bool pushes : {false, true}) {
    int joined_in = -1;
    Config config = replacing_node_1(3, 0.5);
    std::vector<LogMessage> logged;
    collect(config, logged);
    simulate(config, [&](hemiola::Run& run) {
      const Table table = run.table("t", {.rows = 1});
      const bool is_new = !run.has_state();
      for (const int epoch : run.epochs(2)) {
        if (is_new && joined_in < 0) joined_in = epoch;
        if (pushes && run.id() == 2) table.push({0}, {1});
        for ([[maybe_unused]] const Examples block : run.blocks(900, 10)) table.push({0}, {0});
      }
    });
    EXPECT_EQ(joined_in, pushes ? 1 : 0);
    const auto says_why = [](const LogMessage& message) {
      return message.text.contains("no new node before the end of this epoch");
    };
    EXPECT_EQ(std::ranges::count_if(logged, says_why), pushes ? 1 : 0);
  }
}

TEST(Boundaries, Nobody_is_admitted_after_the_loop) {
  const Result result = simulate(replacing_node_1(3, 0.5), [](hemiola::Run& run) {
    for ([[maybe_unused]] const int epoch : run.epochs(1)) run.step();
    for ([[maybe_unused]] const Examples block : run.blocks(900, 10)) run.add(1);
    EXPECT_EQ(run.totals()[0], 90);
  });
  EXPECT_EQ(result.nodes_lost, 1U);
  EXPECT_EQ(result.nodes_joined, 0U);
}

TEST(Boundaries, A_node_is_replaced_after_more_than_256_MB_of_sums_in_one_epoch) {
  constexpr size_t kValuesInMegabyte = 1 << 17;
  int sums_before_failure = 0;
  Config config = replacing_node_1(2, 27);
  config.simulation.bytes_per_second = 1e10;
  simulate(config, [&](hemiola::Run& run) {
    for (const int epoch : run.epochs(2)) {
      for (int i = 0; i < (epoch == 0 ? 280 : 0); ++i) {
        run.spend(0.1);
        const double workers = run.sum(std::vector<double>(kValuesInMegabyte, 1)).back();
        sums_before_failure += run.id() == 0 && workers == 2;
      }
      for ([[maybe_unused]] const Examples block : run.blocks(100, 10)) run.add(1);
      EXPECT_EQ(run.sum(1), epoch == 0 ? 1 : 2);
    }
  });
  EXPECT_GT(sums_before_failure, 256);
}

TEST(Boundaries, The_state_is_lost_if_the_last_member_fails_before_a_replacement_is_admitted) {
  Config config = replacing_node_1(2, 0.5);
  config.simulation.kills.push_back({0, 2});
  expect_error(ErrorCode::state_lost, [&] {
    simulate(config, [](hemiola::Run& run) {
      for ([[maybe_unused]] const int epoch : run.epochs(2)) run.spend(5);
    });
  });
}

}  // namespace
}  // namespace hemiola::runtime
