#include "hemiola/runtime/files/run_report.h"

#include <gtest/gtest.h>

#include <deque>

#include "hemiola/runtime/node/simulated_node_for_test.h"
#include "hemiola/runtime/programs_for_test.h"
#include "hemiola/sim/world.h"
#include "hemiola/unstable/io/untrusted.h"
#include "hemiola/unstable/record/record.h"

namespace hemiola::runtime {
namespace {

TEST(RunReport, The_description_of_the_scheme_includes_overrides_for_single_tables) {
  const auto text = [](std::vector<std::string> settings) {
    return sync_text(settings_of({.scheme = "essp(3)", .settings = settings}).config().sync);
  };
  EXPECT_EQ(text({}), "essp(3)");
  EXPECT_EQ(text({"sync.tables.items=bsp"}), "essp(3) items=bsp");
}

TEST(RunReport, The_summary_appears_when_it_is_published) {
  const test::TempFolder folder;
  const NodeSetup setup = setup_of(in_folder(folder));
  const Declarations declared(setup.engine());
  const auto nothing = [](Summary&) {};
  RunReport report(setup, setup.flags, declared, false, false, nothing);
  const std::vector<EpochRecord> records = {{1, 1, 1, 0.5, 90, {{"rmse", 1}}}};
  report.add_records(records, true, 1);
  EXPECT_NE(folder.read("run/metrics.jsonl"), "");
  EXPECT_FALSE(folder.has("run/summary.json"));
  report.finished(records, {}, 1, 0);
  report.publish();
  EXPECT_TRUE(folder.has("run/summary.json"));
  EXPECT_TRUE(report.has_result());
  const RunReport successor(setup, setup.flags, declared, false, true, nothing);
  EXPECT_FALSE(report.has_result());
}

// Node 0 freezes for `span`, beginning `delay` after it has started on its draft of the summary.
void expect_one_result(Duration delay, Duration span) {
  const test::TempFolder folder;
  Config config = in_folder(folder, {.nodes = 3, .saves_model = false});
  config.simulation.checkpoints = false;
  std::function<void()> on_result;
  config.listener = [&](const RunEvent& event) {
    if (std::holds_alternative<RunFinished>(event)) on_result();
  };
  std::vector<RunFinished> results;
  collect(config, results);
  const NodeSetup setup = setup_of(config);
  std::deque<SimulatedNode> nodes;
  sim::World world({.membership_store = true});
  bool has_frozen = false, reported_before = false;
  Instant frozen_at;
  on_result = [&] { reported_before = reported_before || world.now() <= frozen_at; };
  const auto freeze = [&] {
    if (std::exchange(has_frozen, true)) return;
    frozen_at = world.now() + delay;
    world.inject(sim::freeze(frozen_at, NodeId{0}, span));
  };
  const auto program = [](Run& run) { run.barrier(); };
  add_nodes(world, nodes, setup, program, freeze);
  ASSERT_TRUE(world.run().finished);
  // The result may be reported twice, because the other nodes cannot know whether the leader
  // reported it just before it froze.
  ASSERT_TRUE(results.size() == 1 || (results.size() == 2 && reported_before)) << results.size();
  EXPECT_EQ(folder.read("run/summary.json"), to_json(*results.back().summary));
}

TEST(RunReport, A_leader_that_freezes_over_the_summary_leaves_the_result_to_the_next) {
  for (int ms = 100; ms < 5000; ms += 400) {
    for (int us = 0; us <= 300; us += 50) {
      SCOPED_TRACE(testing::Message() << "for " << ms << " ms after " << us << " us");
      expect_one_result(microseconds(us), milliseconds(ms));
    }
  }
}

// The leader of two nodes asks to leave, and its departure takes effect shortly before, while or
// after it writes the summary, depending on how many milliseconds the program computes.
TEST(RunReport, The_result_is_reported_once_if_the_leader_leaves_at_the_end) {
  int departures_after_result = 0;
  for (size_t computing_ms = 0; computing_ms < 400; computing_ms += 4) {
    SCOPED_TRACE(testing::Message() << computing_ms << " ms");
    const test::TempFolder folder;
    Config config = in_folder(folder, {.nodes = 2, .saves_model = false});
    config.simulation = {.ns_per_example = 1e6};
    std::vector<RunFinished> results;
    collect(config, results);
    const NodeSetup setup = setup_of(config);
    std::deque<SimulatedNode> nodes;
    sim::WorldOptions options{.membership_store = true};
    options.network.latency = milliseconds(5);
    sim::World world(std::move(options));
    const auto program = [&](hemiola::Run& run) {
      run.barrier();
      if (run.id() == 0) world.inject(sim::leave(world.now(), NodeId{0}));
      run.step(computing_ms);
    };
    add_nodes(world, nodes, setup, program);
    ASSERT_TRUE(world.run().finished);
    ASSERT_EQ(results.size(), 1u);
    EXPECT_EQ(folder.read("run/summary.json"), to_json(*results[0].summary));
    const bool has_left = !world.membership_in_store().rank_of(NodeId{0});
    departures_after_result += has_left && nodes[0].node().outcome({}).ok;
  }
  EXPECT_GT(departures_after_result, 0);
}

TEST(RunReport, Each_epoch_is_reported_once_with_what_was_logged) {
  const test::TempFolder folder;
  Config config = in_folder(folder, {.nodes = 2, .workers = 2});
  std::vector<RunStarted> started;
  std::vector<EpochFinished> epochs;
  std::vector<RunFinished> finished;
  collect(config, started), collect(config, epochs), collect(config, finished);
  const Result result = simulate(config, [](hemiola::Run& run) {
    const Table table = run.table("t", {.rows = 10});
    for (const int epoch : run.epochs(5)) {
      for (const Examples block : run.blocks(10, 2)) table.push(block, {1, 1});
      run.log({{"loss", 1.0 + epoch}, {"auc", 0}});
      run.log({{"auc", 0.25 * epoch}});
      EXPECT_EQ(run.history().size(), epoch + 1u);
      if (epoch == 2) break;
    }
    run.log({{"test_auc", 0.75}});
  });
  EXPECT_EQ(result.folder, config.folder);
  EXPECT_TRUE(result.took_part);
  ASSERT_EQ(started.size(), 1u);
  EXPECT_EQ(started[0].workers, 4u);
  ASSERT_EQ(epochs.size(), 3u);
  for (uint32_t i = 0; i < 3; ++i) {
    EXPECT_EQ(epochs[i].epochs, 5u);
    EXPECT_EQ(epochs[i].record.epoch, i + 1);
    EXPECT_EQ(epochs[i].record.loss, i + 1);
    EXPECT_EQ(epochs[i].record.samples, 10u);
    EXPECT_EQ(epochs[i].record.metrics.at(0).value, 0.25 * i);
  }
  EXPECT_EQ(std::ranges::count(folder.read("run/metrics.jsonl"), '\n'), 3);
  ASSERT_EQ(finished.size(), 1u);
  EXPECT_FALSE(finished[0].ended_early);
  EXPECT_EQ(finished[0].loss, 3);
  EXPECT_EQ(finished[0].metrics.at(1).value, 0.75);
}

TEST(RunReport, Without_epochs_each_call_of_log_makes_one_record_whichever_node_fails) {
  for_each_kill({"ssp(3)"}, seeds_each(), 1, [](Config config) {
    std::vector<EpochFinished> epochs;
    std::vector<NodesChanged> changes;
    std::vector<RunFinished> finished;
    collect(config, epochs), collect(config, changes), collect(config, finished);
    simulate(config, [](hemiola::Run& run) {
      const Table table = run.table("sum", {.rows = 1});
      for (int i = 0; i < 20; ++i) {
        for ([[maybe_unused]] const Examples block : run.blocks(100, 5)) table.push({0}, {1});
        run.log({{"loss", 1.0 + i}});
      }
    });
    ASSERT_EQ(finished.size(), 1u);
    const auto& records = finished[0].summary->epochs;
    ASSERT_EQ(records.size(), 20u);
    for (uint32_t i = 0; i < 20; ++i) EXPECT_EQ(records[i].loss, i + 1);
    EXPECT_EQ(finished[0].samples, 2000u);
    for (size_t i = 1; i < epochs.size(); ++i)
      EXPECT_LT(epochs[i - 1].record.epoch, epochs[i].record.epoch);
    ASSERT_FALSE(changes.empty());
    EXPECT_EQ(changes.back().nodes_lost, 1u);
  });
}

// Trains a replica for some epochs, and fails at the start of `failing_epoch`.
std::function<void(hemiola::Run&)> replica_training(int epochs, int failing_epoch = -1) {
  return [=](hemiola::Run& run) {
    std::vector<float> weights(4);
    run.replica("weights", weights);
    for (const int epoch : run.epochs(epochs)) {
      if (epoch == failing_epoch) throw Error("enough");
      for ([[maybe_unused]] const Examples block : run.blocks(60, 1)) weights[0] += 1;
    }
    run.finish();
  };
}

TEST(RunReport, A_finished_run_that_is_resumed_keeps_its_results_until_it_does_new_work) {
  const test::TempFolder folder;
  const auto results = [&] {
    return std::vector{read_regular_file(folder.path("run/summary.json")),
                       read_regular_file(folder.path("run/record.json")),
                       read_regular_file(folder.path("run/report.html"))};
  };
  simulate(in_folder(folder, {.nodes = 3}), replica_training(2));
  const auto finished = results();
  ASSERT_NE(finished[0], "");
  simulate(resuming(in_folder(folder, {.nodes = 1})), replica_training(2));
  EXPECT_TRUE(results() == finished);
  expect_error("enough", [&] {
    simulate(resuming(in_folder(folder, {.nodes = 2})), replica_training(5, 3));
  });
  EXPECT_EQ(results()[0], "");
}

TEST(RunReport, The_record_counts_the_replicas_that_were_lost_before_a_resume) {
  const test::TempFolder folder;
  Config config = in_folder(folder, {.nodes = 3,
                                     .scheme = "local(4)",
                                     .simulation = {.ns_per_example = 1e7, .kills = {{2, 0.1}}}});
  simulate(config, replica_training(2));
  config.simulation.kills.clear();
  simulate(resuming(config), replica_training(3));
  EXPECT_EQ(record::read_record(folder.path("run")).facts.replicas_lost, 1U);
}

}  // namespace
}  // namespace hemiola::runtime
