#include "hemiola/record/worker_meter.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace hemiola::record {
namespace {

Instant at_ms(int64_t ms) { return {milliseconds(ms).ns}; }

struct MeterUnderTest : WorkerMeter {
  MeterUnderTest() { switch_to(Activity::computing, at_ms(0)); }

  // Reads the meter, and returns the milliseconds so far of each activity.
  std::vector<long> read_at(int64_t ms) {
    last = take(at_ms(ms));
    for (const Span& span : last.spans) sum.add(span.usage);
    std::vector<long> result;
    for (const double seconds : sum.seconds) result.push_back(std::lround(1000 * seconds));
    return result;
  }

  WorkerUsage sum;
  Reading last;
};

// The order is: computing, evaluating, communicating, waiting, stalled, saving, paused.
using Milliseconds = std::vector<long>;

TEST(WorkerMeter, A_call_counts_as_waiting_before_its_cause_and_as_communicating_after_it) {
  MeterUnderTest meter;
  meter.begin_call(at_ms(10));
  EXPECT_EQ(meter.read_at(50), (Milliseconds{10, 0, 0, 40, 0, 0, 0}));
  meter.end_call(at_ms(100), Cause{NodeId{4}, 0, at_ms(30)});
  EXPECT_EQ(meter.read_at(105), (Milliseconds{15, 0, 70, 20, 0, 0, 0}));
  EXPECT_NEAR(meter.sum.waited_for[4], 0.02, 1e-9);
}

TEST(WorkerMeter, An_aborted_call_counts_as_paused_and_a_call_during_saving_counts_as_saving) {
  MeterUnderTest meter;
  meter.begin_call(at_ms(0));
  meter.read_at(5);
  meter.abort_call(at_ms(10));
  meter.switch_to(Activity::saving, at_ms(10));
  meter.begin_call(at_ms(12));
  meter.end_call(at_ms(18), std::nullopt);
  EXPECT_EQ(meter.read_at(30), (Milliseconds{0, 0, 0, 0, 0, 20, 10}));
}

TEST(WorkerMeter, A_step_counts_as_stalled_if_it_is_slow_for_its_number_of_examples) {
  MeterUnderTest meter;
  for (int step = 1; step <= 10; ++step) meter.end_step(10, at_ms(10 * step));
  meter.end_step(200, at_ms(300));
  meter.read_at(350);
  meter.end_step(10, at_ms(410));
  EXPECT_EQ(meter.read_at(410), (Milliseconds{310, 0, 0, 0, 100, 0, 0}));
  EXPECT_EQ(meter.last.step_times.stalls, 1);
  EXPECT_NEAR(meter.last.step_times.seconds / meter.last.step_times.examples, 1e-3, 1e-9);
}

TEST(WorkerMeter, Work_before_a_collective_operation_does_not_count_as_a_stall) {
  MeterUnderTest meter;
  for (int step = 1; step <= 10; ++step) meter.end_step(10, at_ms(10 * step));
  meter.begin_call(at_ms(900));
  meter.forget_step();
  meter.end_call(at_ms(900), std::nullopt);
  meter.end_step(10, at_ms(910));
  EXPECT_EQ(meter.read_at(910), (Milliseconds{910, 0, 0, 0, 0, 0, 0}));
}

TEST(WorkerMeter, The_time_between_steps_is_attributed_to_the_optimizer) {
  MeterUnderTest meter;
  for (int step = 0; step < 1000; ++step) {
    meter.begin_micro_batch(step > 0 ? 1 : 0, 4, at_ms(10 * step));
    meter.end_step(16, at_ms(10 * step + 7));
  }
  meter.read_at(10'000);
  const StepTimes& times = meter.last.step_times;
  EXPECT_NEAR(times.optimizer_seconds / times.optimizer_steps, 0.003, 1e-9);
  EXPECT_NEAR(times.seconds / times.examples, 0.007 / 16, 1e-9);
}

// The program launches a micro-batch in 5 ms, and the device takes 100. After every third one the
// program waits for it, and so has nothing to wait for in the next.
TEST(WorkerMeter, A_program_that_runs_ahead_of_its_device_stalls_only_if_one_of_them_does) {
  const auto stalls_with = [](Duration on_device, int64_t pause_ms) {
    MeterUnderTest meter;
    meter.set_time_on_device(on_device);
    int64_t now = 0;
    for (int step = 0; step < 60; ++step) {
      meter.begin_micro_batch(step > 0, 1, at_ms(now));
      meter.end_step(1, at_ms(now += (step % 3 == 0 ? 5 : 100) + (step == 40 ? pause_ms : 0)));
      now += step % 3 == 2 ? 100 : 1;
    }
    meter.read_at(now);
    return meter.last.step_times.stalls;
  };
  EXPECT_EQ(stalls_with(milliseconds(100), 0), 0);
  EXPECT_EQ(stalls_with(milliseconds(100), 1000), 1);
  EXPECT_GT(stalls_with({}, 0), 10);  // negative control
}

TEST(WorkerMeter, Batches_are_counted_from_the_first_even_if_the_optimizer_is_not_timed) {
  MeterUnderTest meter;
  for (int step = 0; step < 10; ++step) {
    meter.begin_micro_batch(step > 0 ? 1 : 500, 4, at_ms(10 * step));  // as after a resume
    meter.end_step(16, at_ms(10 * step + 7));
    meter.forget_step();
  }
  meter.read_at(100);
  EXPECT_EQ(meter.last.step_times.batches, 10);
  EXPECT_EQ(meter.last.step_times.optimizer_steps, 0);
}

TEST(WorkerMeter, The_row_that_blocks_longest_is_found_among_many_rows) {
  MeterUnderTest meter;
  for (uint64_t i = 0; i < 1000; ++i) {
    meter.add_blocking_row({TableId{0}, Key{i % 2 == 0 ? 7 : i + 100}, 1});
  }
  meter.read_at(1);
  const auto hottest =
      std::ranges::max(meter.last.hot_rows, {}, &WorkerMeter::BlockingRow::seconds);
  EXPECT_EQ(hottest.key, Key{7});
  EXPECT_GT(hottest.seconds, 400);
  EXPECT_LE(meter.last.hot_rows.size(), 8u);
}

}  // namespace
}  // namespace hemiola::record
