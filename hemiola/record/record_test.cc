#include "hemiola/unstable/record/record.h"

#include <gtest/gtest.h>

#include "hemiola/record/record_for_test.h"

namespace hemiola::record {
namespace {

TEST(Record, Coarsening_the_intervals_preserves_the_totals) {
  ProcessRecord process = computing_process(0, 0.3, 1.7);
  process.coarsen(0.5);
  EXPECT_EQ(process.first_interval, 0u);
  ASSERT_EQ(process.intervals.size(), 4u);
  EXPECT_NEAR(process.intervals[0].workers[0][Activity::computing], 0.2, 1e-9);
  EXPECT_NEAR(process.total().examples, 140, 1e-6);
}

TEST(Record, A_later_record_of_a_process_replaces_an_earlier_one_in_any_order) {
  RunRecord run;
  for (const double ended : {2.0, 5.0, 3.0, 5.0}) run.merge(computing_process(1, 0, ended));
  ASSERT_EQ(run.processes.size(), 1u);
  EXPECT_EQ(run.seconds(), 5);
}

TEST(Record, A_node_that_fails_repeatedly_has_a_bounded_record_with_correct_totals) {
  RunRecord run;
  for (int repetition = 0; repetition < 2; ++repetition) {
    for (int i = 0; i < 500; ++i) run.merge(computing_process(3, 10 * i, 10 * i + 8));
  }
  ASSERT_EQ(run.processes.size(), kMaxProcessesPerNode);
  double examples = 0, processes = 0;
  for (const ProcessRecord& process : run.processes) {
    EXPECT_LE(process.intervals.size(), kMaxIntervals);
    examples += process.total().examples;
    processes += process.processes;
  }
  EXPECT_NEAR(examples, 500 * 800, 1e-3);
  EXPECT_EQ(processes, 500);
}

TEST(Record, Combining_the_processes_of_a_node_keeps_the_rows_that_blocked_them_longest) {
  RunRecord run;
  for (uint32_t i = 0; i < 100; ++i) {
    ProcessRecord process = computing_process(3, 10 * i, 10 * i + 8);
    process.hot_rows = {{"users", 7, 2}, {"items", i, 1}};
    process.fetch_seconds = 4;
    run.merge(process);
  }
  double hot_seconds = 0, fetch_seconds = 0;
  for (const ProcessRecord& process : run.processes) {
    ASSERT_EQ(process.hot_rows.size(), 2u);
    EXPECT_EQ(process.hot_rows[0].table, "users");
    hot_seconds += process.hot_rows[0].seconds;
    fetch_seconds += process.fetch_seconds;
  }
  EXPECT_EQ(hot_seconds, 200);
  EXPECT_EQ(fetch_seconds, 400);
}

TEST(Record, A_process_that_received_nothing_from_a_peer_does_not_change_its_latency) {
  Peer peer{.messages_received = 3, .latency = 0.05};
  peer.add({.waited_seconds = 1});
  EXPECT_EQ(peer.latency, 0.05);
  peer.add({.messages_received = 1, .latency = 0.04});
  EXPECT_EQ(peer.latency, 0.04);
}

}  // namespace
}  // namespace hemiola::record
