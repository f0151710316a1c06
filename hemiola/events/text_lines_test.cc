#include "hemiola/events/text_lines.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

TEST(TextLines, An_epoch_is_one_line) {
  EXPECT_EQ(epoch_line({3, 0.5, 2, 0.25, 1'000'000, {{"rmse", 0.8625}}}, 10),
            "epoch 3/10  loss 0.25  rmse 0.8625  500 ms  2 M samples/s");
}

TEST(TextLines, The_live_line_shows_the_progress_of_the_run) {
  EXPECT_EQ(live_line({2, 10, 0.5, 0.3, 1.5e6, 4, 0.4, 12}),
            "epoch 2/10  50 %  loss 0.3  12 s left  1.5 M samples/s  4 nodes  staleness 0.4");
  EXPECT_EQ(live_line({1, 1, 0.25, 0.3, 20, 1, 0, 12, 10, 40}),
            "[####            ] step 10 of 40  loss 0.3  12 s left  20 samples/s  1 node");
  EXPECT_EQ(live_line({.epoch = 3, .step = 10}), "epoch 3  step 10  0 samples/s  1 node");
}

TEST(TextLines, The_activity_line_shows_a_percentage_only_if_the_size_is_known) {
  const auto loading = ActivityStarted::Kind::loading;
  EXPECT_EQ(activity_line({loading, 8'000'000}, 10, 2), "loading the data  2 s");
  EXPECT_NE(activity_line({loading, 8'000'000}, 2'000'000, 2).find("  25 %"), std::string::npos);
  EXPECT_EQ(activity_line({loading, 0}, 2'000'000, 2).find('%'), std::string::npos);
}

TEST(TextLines, A_run_without_epochs_or_a_loss_mentions_neither) {
  Summary s;
  s.job = "mine";
  s.seconds = 2;
  EXPECT_EQ(result_lines(s, ""), "result:  mine\nran for 2 s, 1 node x 1 worker\n");
  EXPECT_EQ(epoch_line({.epoch = 3, .seconds = 2}, 0), "epoch 3  2 s");
}

TEST(TextLines, The_result_shows_the_metrics_and_the_path_of_the_summary) {
  Summary s;
  s.model = "mf";
  s.sync = "bsp";
  s.nodes = 2, s.workers = 2;
  s.seconds = 2;
  s.epochs = {{1, 1, 1, 0.5, 10, {{"rmse", 0.9}}}};
  s.evaluated_on = "90 held-out ratings";
  EXPECT_EQ(result_lines(s, "runs/x"),
            "result:  mf, scheme: bsp  loss 0.5  rmse 0.9 on 90 held-out ratings\n"
            "0 samples in 2 s, 2 nodes x 1 worker, 0B sent\n"
            "summary: runs/x/summary.json\n");
}

TEST(TextLines, The_result_of_several_nodes_shows_the_locality_of_row_accesses) {
  Summary s;
  s.nodes = 2, s.workers = 2;
  s.totals.tables.tables.resize(2);
  TableStats& entities = s.totals.tables.tables[0];
  entities.local_rows = 60'000;
  entities.remote_rows = 20'000;
  s.totals.tables.tables[1].remote_rows = 20'000;
  EXPECT_NE(result_lines(s, "x").find(
                "\nrows:    60 % of 100 k accesses were to rows of the same node, 40 % "
                "to copies, none had to wait\n"),
            std::string::npos)
      << result_lines(s, "x");
  entities.missed_rows = 500;
  entities.moved_rows = 12'300;
  EXPECT_NE(result_lines(s, "x").find(
                "39.5 % to copies, 0.5 % had to wait for the row; rows moved 12.3 k times\n"),
            std::string::npos)
      << result_lines(s, "x");
  s.nodes = 1;
  EXPECT_EQ(result_lines(s, "x").find("rows:"), std::string::npos);
}

TEST(TextLines, The_result_of_a_run_that_lost_nodes_shows_the_cost_of_the_failures) {
  Summary s;
  s.nodes = 4, s.workers = 4;
  s.epochs.push_back({});
  History::Counts& h = s.totals.history;
  EXPECT_EQ(result_lines(s, "x").find("nodes:"), std::string::npos);
  h = {.changes = 3, .lost = 2, .left = 0, .joined = 2, .paused = 0.5, .longest_pause = 0.25};
  EXPECT_NE(result_lines(s, "x").find("\nnodes:   2 lost, 2 joined, paused for 500 ms, "
                                      "250 ms at most\n"),
            std::string::npos)
      << result_lines(s, "x");
  h.blocks_reassigned = 1;
  h.rows.from_backups = 7;
  EXPECT_NE(result_lines(s, "x").find("; 1 block reassigned; 7 rows from backups; no row lost\n"),
            std::string::npos)
      << result_lines(s, "x");
  h.rows = {12'300, 40, 1};
  EXPECT_NE(result_lines(s, "x").find(
                "; 12.3 k rows from backups; 41 rows lost updates (40 rolled back to a checkpoint "
                "or an older copy, 1 reset to initial values)\n"),
            std::string::npos)
      << result_lines(s, "x");
  s.epochs.back().spread = 0;
  EXPECT_NE(result_lines(s, "x").find(
                "reassigned; updates that the lost nodes had not averaged are lost (2 replicas)\n"),
            std::string::npos)
      << result_lines(s, "x");
}

}  // namespace
}  // namespace hemiola
