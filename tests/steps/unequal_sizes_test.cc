// How long steps take, in simulated time, if some nodes compute several micro-batches at once.
#include <gtest/gtest.h>

#include <cstdio>

#include "tests/steps/unequal_fleet.h"

namespace hemiola::test {
namespace {

// A call of the model takes 60 ms, and 10 ms for each micro-batch.
FleetJob job_on(std::vector<FleetMachine> machines, uint32_t micro_batches = 64) {
  return {.machines = std::move(machines),
          .values = 100,
          .micro_batches = micro_batches,
          .micro_batch_seconds = 0.01,
          .call_seconds = 0.06,
          .settings = {"cluster.admit=all"}};
}

double step_of(const FleetJob& job) {
  double step = 0;
  UnequalFleet::run(job, [&](UnequalFleet& fleet) {
    fleet.settle();
    step = fleet.measure();
  });
  return step;
}

TEST(UnequalSizes, The_job_delivers_most_of_what_its_nodes_achieve_alone) {
  const FleetMachine small, large{.most_at_once = 8};
  for (const std::string scheme : {"", "local(8)"}) {
    FleetJob job = job_on({small, large});
    job.scheme = scheme;
    const double share =
        1 / step_of(job) / (1 / step_of(job_on({small})) + 1 / step_of(job_on({large})));
    std::printf("  %.3f of the sum of the speeds, with the scheme '%s'\n", share, scheme.c_str());
    EXPECT_GT(share, 0.85) << scheme;
  }
}

TEST(UnequalSizes, Nodes_take_fewer_at_once_if_that_ends_the_step_sooner) {
  const FleetMachine fast{.most_at_once = 16}, slow{.speed = 0.25, .most_at_once = 16};
  FleetJob job = job_on({fast, fast}, 16);
  EXPECT_LT(step_of(job), 1.15 * (0.06 + 8 * 0.01));
  job = job_on({fast, slow}, 20);
  job.call_seconds = 0;
  EXPECT_LT(step_of(job), 1.15 * 16 * 0.01);
}

TEST(UnequalSizes, A_large_node_that_stalls_is_helped) {
  bool stalls = false;
  FleetJob job = job_on({{}, {.most_at_once = 8}}, 16);
  job.before_work = [&](hemiola::Run& run, size_t machine, FleetWork work) {
    if (machine == 1 && work == FleetWork::micro_batch && std::exchange(stalls, false))
      run.spend(20);
  };
  UnequalFleet::run(job, [&](UnequalFleet& fleet) {
    fleet.settle();
    stalls = true;
    const uint64_t before = fleet.computed_by(0);
    EXPECT_GE(fleet.steps_in(3), 1u);
    EXPECT_GE(fleet.computed_by(0) - before, 16u - 8);
  });
}

}  // namespace
}  // namespace hemiola::test
