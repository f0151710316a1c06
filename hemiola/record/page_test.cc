#include "hemiola/unstable/record/page.h"

#include <gtest/gtest.h>

#include "hemiola/record/page_data.h"
#include "hemiola/record/page_sources.h"

namespace hemiola::record {
namespace {

// In each of 256 seconds, every worker computes 100 examples in 0.75 s and then waits for node 0,
// and every node sends 1000 bytes.
ReportedRun steady_run(uint32_t nodes, uint32_t workers = 1) {
  ReportedRun run{"runs/job/1"};
  for (uint32_t node = 0; node < nodes; ++node) {
    ProcessRecord process{.node = node, .workers = workers, .ended = 255.9, .interval_seconds = 1};
    for (uint32_t i = 0; i < kMaxIntervals; ++i) {
      process.interval(i).process.bytes_sent = 1000;
      for (WorkerUsage& worker : process.interval(i).workers) {
        worker[Activity::computing] = 0.75;
        worker[Activity::waiting] = worker.waited_for[0] = 0.25;
        worker.examples = 100;
      }
    }
    run.record.processes.push_back(std::move(process));
  }
  return run;
}

const Json::Array& list_at(const Json& json, std::string_view key) {
  return *json.find(key)->array();
}

Json data_in_page(const std::string& page) {
  constexpr std::string_view kStart = "id=\"data\">";
  const size_t start = page.find(kStart) + kStart.size();
  return parse_json(page.substr(start, page.find('<', start) - start), "the page");
}

TEST(Page, A_page_begins_with_its_marker_and_includes_the_licence_of_the_chart_library) {
  const std::string page = report_page({steady_run(3)});
  EXPECT_TRUE(page.starts_with(kPageOpening));
  EXPECT_NE(page_source("uplot/LICENSE").find("Permission is hereby granted"), page.npos);
  EXPECT_NE(page.find(page_source("uplot/LICENSE")), page.npos);
  EXPECT_LT(page.size(), 200'000U);
}

TEST(Page, No_string_of_the_record_can_end_the_script_or_name_a_placeholder) {
  ReportedRun run = steady_run(1);
  run.record.facts.job = "</script><!--<script>{{page/main.js}}";
  const Json data = data_in_page(report_page({run}));
  EXPECT_EQ(*list_at(data, "runs")[0].find("job")->text(), run.record.facts.job);
}

TEST(Page, Only_a_live_page_may_connect_to_its_server) {
  EXPECT_NE(report_page({steady_run(1)}).find("connect-src 'none'"), std::string::npos);
  EXPECT_NE(live_page({}).find("connect-src 'self'"), std::string::npos);
  EXPECT_EQ(data_in_page(live_page({})), parse_json(live_data({}), "the data"));
}

TEST(Page, A_run_that_is_recorded_as_running_but_has_no_process_counts_as_killed) {
  ReportedRun run;
  EXPECT_EQ(state_of(run), "killed");
  run.is_alive = true;
  EXPECT_EQ(state_of(run), "running");
  run.record.facts.state = RunFacts::State::stopped;
  EXPECT_EQ(state_of(run), "stopped");
}

TEST(PageData, The_processes_of_a_node_share_a_row_with_a_gap_between_them) {
  ReportedRun run = steady_run(1);
  ProcessRecord later = run.record.processes[0];
  run.record.processes[0].intervals.resize(10);
  later.intervals.resize(kMaxIntervals - 20);
  later.first_interval = 20;
  run.record.processes.push_back(later);
  const Json data = report_data(run);
  const Json::Array& rows = list_at(*data.find("timeline"), "rows");
  ASSERT_EQ(rows.size(), 1U);
  const Json::Array& computing = *list_at(rows[0], "percent")[0].array();
  EXPECT_EQ(computing[9].number(), 75);
  EXPECT_EQ(computing[10].number(), 0);
  EXPECT_EQ(computing[20].number(), 75);
  EXPECT_EQ(list_at(rows[0], "waited_for")[9].number(), 1);
}

TEST(PageData, The_timeline_of_a_large_job_is_coarser_and_has_a_row_for_each_node) {
  const Json data = report_data(steady_run(256, 3));
  const Json::Array& rows = list_at(*data.find("timeline"), "rows");
  ASSERT_EQ(rows.size(), 256U);
  const Json::Array& computing = *list_at(rows[255], "percent")[0].array();
  EXPECT_EQ(rows.size() * computing.size(), kMaxTimelineCells);
  EXPECT_EQ(computing[0].number(), 75);
}

TEST(PageData, A_point_of_a_curve_has_the_examples_and_bytes_of_all_nodes_until_then) {
  ReportedRun run = steady_run(2);
  run.record.processes[0].interval(10).metrics["loss"] = {.time = 10.5, .value = 3, .count = 1};
  const Json data = comparison_data(run);
  const Json& loss = list_at(data, "metrics")[0];
  EXPECT_EQ(list_at(loss, "examples")[0].number(), 2100);
  EXPECT_EQ(list_at(loss, "bytes")[0].number(), 21000);
}

TEST(PageData, A_node_that_failed_before_it_had_recorded_anything_has_a_row) {
  ReportedRun run = steady_run(2);
  run.record.processes[0].incidents = {{.kind = Incident::Kind::failed, .time = 1, .node = 2}};
  const Json data = report_data(run);
  EXPECT_EQ(list_at(data, "nodes").size(), 3U);
  EXPECT_EQ(list_at(*data.find("timeline"), "rows").size(), 3U);
}

TEST(PageData, A_record_without_processes_has_a_digest) {
  EXPECT_TRUE(list_at(report_data({}), "nodes").empty());
}

}  // namespace
}  // namespace hemiola::record
