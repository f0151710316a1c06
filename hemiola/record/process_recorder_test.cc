#include "hemiola/record/process_recorder.h"

#include <gtest/gtest.h>

#include <cmath>

#include "hemiola/record/record_json.h"

namespace hemiola::record {
namespace {

WorkerUsage usage_of(Activity activity, double seconds) {
  WorkerUsage usage;
  usage[activity] = seconds;
  return usage;
}

TEST(ProcessRecorder, The_record_of_a_year_is_hardly_larger_than_that_of_a_minute) {
  std::vector<size_t> sizes;
  for (const double length : {60.0, 3e7}) {
    ProcessRecorder recorder({});
    recorder.begin(0);
    constexpr int kMeasurements = 5000;
    const double duration = length / kMeasurements;
    for (int i = 1; i <= kMeasurements; ++i) {
      recorder.advance(i * duration);
      recorder.add({(i - 1) * duration, i * duration}, 0, usage_of(Activity::computing, duration));
      recorder.add_metric("loss", i * duration, 1.0 / i);
      recorder.add_metric("a new name " + std::to_string(i), i * duration, 1);
      recorder.add_incident(
          {i == 1 ? Incident::Kind::failed : Incident::Kind::checkpoint, i * duration});
    }
    const ProcessRecord& process = recorder.process();
    EXPECT_NEAR(process.total()[Activity::computing], length, 1e-6 * length);
    EXPECT_EQ(process.incidents[0].kind, Incident::Kind::failed);
    sizes.push_back(compact_text(to_json(process)).size());
  }
  EXPECT_LT(sizes[1], 1.2 * static_cast<double>(sizes[0]));
}

TEST(ProcessRecorder, Time_in_which_a_process_was_suspended_counts_as_stalled_not_as_waiting) {
  ProcessRecorder recorder({});
  recorder.begin(0);
  recorder.advance(4);
  recorder.add_suspension({1, 4});
  WorkerUsage waiting = usage_of(Activity::waiting, 4);
  waiting.waited_for[7] = 4;
  recorder.add({0, 4}, 0, waiting);
  WorkerUsage total = recorder.process().total();
  EXPECT_NEAR(total[Activity::stalled], 3, 1e-9);
  EXPECT_NEAR(total[Activity::waiting], 1, 1e-9);
  EXPECT_NEAR(total.waited_for[7], 1, 1e-9);
}

TEST(ProcessRecorder, A_change_is_charged_with_the_pause_around_it_or_the_mean_after_it) {
  ProcessRecorder recorder({});
  recorder.add_incident({Incident::Kind::failed, 5, 1, 1});
  recorder.add_pause({8, 18}, true);
  recorder.add_pause({20, 30}, true);
  recorder.add_incident({Incident::Kind::joined, 42, 1, 1});
  recorder.add_pause({40, 60}, true);
  EXPECT_EQ(recorder.process().incidents[0].pause_seconds, 11);
  EXPECT_EQ(recorder.process().incidents[1].pause_seconds, 20);
}

TEST(ProcessRecorder, The_pause_of_a_join_neither_lasts_until_the_next_change_nor_counts_again) {
  for (const double next_began : {60, 20}) {
    ProcessRecorder recorder({});
    recorder.add_incident({Incident::Kind::joined, 10, 1, 1});
    recorder.end_pause(12);
    recorder.add_to_pause_of_join({20, 50});
    recorder.add_incident({Incident::Kind::left, next_began, 1, 61 - next_began});
    recorder.end_pause(62);
    EXPECT_EQ(recorder.process().incidents[0].pause_seconds, 32);
    EXPECT_EQ(recorder.process().incidents[1].pause_seconds, next_began == 60 ? 2 : 12);
  }
}

TEST(ProcessRecorder, Changes_begin_at_the_earliest_interval_that_was_touched) {
  ProcessRecorder recorder({});
  recorder.begin(0);
  recorder.advance(200);  // intervals of 1 s
  recorder.take_changes();
  recorder.add_metric("loss", 150.5, 1);
  recorder.add_metric("loss", 3, NAN);
  EXPECT_EQ(recorder.take_changes().first_interval, 150u);
  recorder.advance(300);
  EXPECT_EQ(recorder.take_changes().first_interval, 0u);
}

}  // namespace
}  // namespace hemiola::record
