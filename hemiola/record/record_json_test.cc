#include "hemiola/record/record_json.h"

#include <gtest/gtest.h>

#include "hemiola/error.h"
#include "hemiola/record/record_for_test.h"
#include "hemiola/unstable/record/diagnosis.h"

namespace hemiola::record {
namespace {

RunRecord record_with_every_field() {
  ProcessRecord process = computing_process(2, 0, 4);
  process.host = "a";
  process.peers[1] = {1, 2, 3, 4, 5, 6};
  process.hot_rows = {{"users", UINT64_MAX, 0.5}};
  process.incidents = {{Incident::Kind::left, 1.5, 7, 0.25}};
  Interval& interval = process.interval(64);
  interval.metrics["gain"] = {2.01, -3.5, 2};
  interval.workers[0][Activity::waiting] = interval.workers[0].waited_for[1] = 0.01;
  interval.process.bytes_sent = interval.memory_bytes = 1e6;
  return {{.job = "<b>",
           .state = RunFacts::State::stopped,
           .final_metrics = {{"gain", -1}},
           .tables = {{"users", 0, 8}},
           .settings = {{"job.seed", "3"}},
           .written_settings = {"job.seed"}},
          {process}};
}

TEST(RecordJson, A_record_survives_a_round_trip_through_json) {
  const std::string text = compact_text(to_json(record_with_every_field()));
  EXPECT_TRUE(text.starts_with(kRecordOpening));
  const RunRecord read = parse_record(text, "r");
  EXPECT_EQ(compact_text(to_json(read)), text);
  const ProcessRecord& process = read.processes.at(0);
  EXPECT_EQ(process.hot_rows.at(0).key, UINT64_MAX);
  EXPECT_EQ(process.peers.at(1).transfer_bytes, 6);
  EXPECT_EQ(process.intervals.at(64).metrics.at("gain").value, -3.5);
  EXPECT_EQ(process.intervals.at(64).workers[0].waited_for.at(1), 0.01);
  EXPECT_NEAR(process.total().examples, 400, 0.1);
}

TEST(RecordJson, A_record_with_any_number_corrupted_is_either_rejected_or_still_usable) {
  const std::string text = compact_text(to_json(record_with_every_field()));
  size_t refused = 0;
  for (size_t at = text.find("\":"); at != text.npos; at = text.find("\":", at + 1)) {
    const size_t begin = text.find_first_not_of('[', at + 2);
    const size_t end = text.find_first_not_of("0123456789.e-", begin);
    if (end == begin) continue;
    for (const char* value : {"-1", "0", "1e300", "4294967295", "1e-300", "null", "\"x\"", "[]"}) {
      try {
        const RunRecord read = parse_record(text.substr(0, begin) + value + text.substr(end), "r");
        EXPECT_LT(compact_text(to_json(read)).size(), 2 * text.size());
        EXPECT_FALSE(diagnose(read).findings.empty());
      } catch (const Error&) {
        ++refused;
      }
    }
  }
  EXPECT_GT(refused, 100u);
}

TEST(RecordJson, The_mean_of_huge_values_can_be_read_back) {
  RunRecord run = record_with_every_field();
  MetricPoint& point = run.processes[0].intervals.at(64).metrics["huge"];
  point.add({2.01, 1.5e308, 1});
  point.add({2.01, -1.5e308, 1});
  const RunRecord read = parse_record(compact_text(to_json(run)), "r");
  EXPECT_EQ(read.processes[0].intervals.at(64).metrics.at("huge").value, 0);
}

TEST(RecordJson, Terminal_control_characters_are_replaced_when_a_record_is_read) {
  RunRecord run = record_with_every_field();
  run.facts.scheme = "\x1b[2Jbsp\xc2\x9b";
  EXPECT_EQ(parse_record(compact_text(to_json(run)), "r").facts.scheme, "?[2Jbsp?");
}

TEST(RecordJson, A_small_file_that_would_expand_to_a_large_record_is_rejected) {
  std::string idle_workers = "{}";
  for (int w = 1; w < 1000; ++w) idle_workers += ",{}";
  const std::string text = R"({"hemiola_record":1,"run":{"state":"running"},"processes":[{)"
                           R"("interval_seconds":1,"metrics":{"m":[[255,0,1]]},"workers":[)";
  EXPECT_NO_THROW(parse_record(text + "{}]}]}", "r"));
  EXPECT_THROW(parse_record(text + idle_workers + "]}]}", "r"), Error);
}

TEST(RecordJson, Other_files_and_later_formats_are_refused) {
  for (const char* text : {"", "[]", "{}", R"({"hemiola_record":2})"}) {
    EXPECT_THROW(parse_record(text, "r"), Error) << text;
  }
}

}  // namespace
}  // namespace hemiola::record
