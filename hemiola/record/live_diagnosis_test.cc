#include "hemiola/record/live_diagnosis.h"

#include <gtest/gtest.h>

#include <functional>

namespace hemiola::record {
namespace {

// The seconds of one step, which three nodes take together.
struct TimesOfStep {
  double computing = 0.1, communicating = 0;
  // Node 2 needs these in addition, while the others wait.
  double slowness = 0, stall = 0, between_steps = 0;
};

void add_step(ProcessRecord& process, const TimesOfStep& step) {
  const double extra = step.slowness + step.stall + step.between_steps;
  WorkerUsage usage{.examples = 1, .steps = 1};
  usage[Activity::computing] = step.computing;
  usage[Activity::communicating] = step.communicating;
  process.step_times.add({.examples = 1, .seconds = step.computing});
  if (process.node == 2) {
    usage[Activity::computing] += step.slowness + step.between_steps;
    usage[Activity::stalled] = step.stall;
    process.step_times.seconds += step.slowness;
  } else {
    usage[Activity::waiting] = extra;
    process.peers[2].add({.waited_seconds = extra, .messages_received = 1, .latency = 0.01});
  }
  process.interval(0).workers[0].add(usage);
  process.ended += usage.total_seconds();
}

using Causes = std::vector<Bottleneck>;

Causes advice_in_5000_steps(bool has_micro_batches, const std::function<TimesOfStep(int)>& step) {
  RunRecord run{{.micro_batches = has_micro_batches}};
  for (uint32_t node = 0; node < 3; ++node)
    run.processes.push_back({.node = node, .uses_network = true});
  LiveDiagnosis live;
  Causes causes;
  for (int number = 0; number < 5000; ++number) {
    for (ProcessRecord& process : run.processes) add_step(process, step(number));
    if (const auto finding = live.observe(run)) causes.push_back(finding->cause);
  }
  return causes;
}

TEST(LiveDiagnosis, A_node_that_becomes_slow_late_in_a_run_is_reported_once) {
  EXPECT_EQ(advice_in_5000_steps(false,
                                 [](int n) { return TimesOfStep{.slowness = n > 4800 ? 0.2 : 0}; }),
            Causes{Bottleneck::slow_node});
}

TEST(LiveDiagnosis, A_job_that_mostly_communicates_is_reported_once) {
  for (const bool has_micro_batches : {false, true}) {
    EXPECT_EQ(advice_in_5000_steps(has_micro_batches,
                                   [](int) { return TimesOfStep{.communicating = 0.15}; }),
              Causes{Bottleneck::slow_link});
  }
}

TEST(LiveDiagnosis, A_slow_warm_up_and_long_evaluations_cause_no_advice) {
  for (const bool has_micro_batches : {false, true}) {
    const auto awkward = [&](int n) {
      // Among micro-batches, the meter takes a long time between two steps for a stall.
      const double evaluation = n % 10 == 0 ? 60 : 0;
      return TimesOfStep{.slowness = n < 30 ? 10.0 : 0,
                         .stall = has_micro_batches ? evaluation : 0,
                         .between_steps = has_micro_batches ? 0 : evaluation};
    };
    EXPECT_EQ(advice_in_5000_steps(has_micro_batches, awkward), Causes{});
  }
}

}  // namespace
}  // namespace hemiola::record
