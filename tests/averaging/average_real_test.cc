// Runs every averaging scheme with real processes and threads. Workers start from different values
// and work at different speeds, and must all converge to the mean of the initial values.
#include <gtest/gtest.h>

#include <cmath>

#include "hemiola/average/replicas/calls.h"
#include "hemiola/core/random.h"
#include "tests/support/largest_error.h"
#include "tests/support/processes.h"

namespace hemiola {
namespace {

constexpr uint32_t kNodes = 3, kWorkers = 2, kFloats = 3000, kSteps = 150, kPasses = 2;

float initial_value(WorkerId worker, size_t i) {
  return static_cast<float>(mix(worker.value, i) % 201) - 100;
}

void post(WorkerPort& port, Call& call) {
  call.done.store(0);
  call.worker = port.worker();
  port.call(call);
}

// Reports two figures per worker: 1 plus the largest error of its replica, and the largest error of
// the computed mean. Both errors are measured against the mean of the initial values.
void work(WorkerPort& port, ReplicaSet& replicas, std::span<double> figures) {
  const WorkerId worker = port.worker();
  Replica& replica = replicas.of(worker);
  Random random(worker.value);
  StepCall step;
  IdleCall idle;
  MeanCall mean;
  for (size_t i = 0; i < kFloats; ++i) replica.rows()[i] += initial_value(worker, i);
  for (uint32_t pass = 0; pass < kPasses; ++pass) {
    const uint64_t steps = kSteps + random.below(30);
    for (uint64_t s = 0; s < steps; ++s) {
      if (random.chance(0.2)) port.sleep(microseconds(static_cast<int64_t>(random.below(800))));
      post(port, step);
    }
    post(port, idle);
    post(port, mean);
  }
  double error = 0, mean_error = 0;
  for (size_t i = 0; i < kFloats; ++i) {
    double expected = 0;
    for (uint32_t w = 0; w < kNodes * kWorkers; ++w) {
      expected += initial_value(WorkerId{w}, i) / (kNodes * kWorkers);
    }
    error = test::larger_error(error, std::abs(replica.rows()[i] - expected));
    mean_error = test::larger_error(mean_error, std::abs(replicas.mean()[i] - expected));
  }
  const size_t at = 2 * (worker.value % kWorkers);
  figures[at] = 1 + error;  // more than 0 shows that this worker has run
  figures[at + 1] = mean_error;
}

class AverageReal : public testing::TestWithParam<const char*> {};

TEST_P(AverageReal, Workers_converge_to_the_mean_of_their_initial_values) {
  test::Processes job;
  job.nodes = kNodes;
  job.workers = kWorkers;
  job.replica = {{.name = "x", .rows = 1, .row_length = kFloats}};
  job.average.rule = parse_average(GetParam());
  job.average.outer_rate = 1;
  job.average.outer_momentum = 0;
  job.work_on_replicas = work;
  const auto figures = test::run_processes(job);
  ASSERT_EQ(figures.size(), kNodes) << "a node failed; see its output above";
  for (const auto& node : figures) {
    for (uint32_t w = 0; w < kWorkers; ++w) {
      EXPECT_GE(node[2 * w], 1);
      EXPECT_LT(node[2 * w], 1.02);
      EXPECT_LT(node[2 * w + 1], 0.01);
    }
  }
}

INSTANTIATE_TEST_SUITE_P(Schemes, AverageReal,
                         testing::Values("allreduce", "local(3)", "outer(3)", "groups(3, 2)",
                                         "gossip", "consensus", "backup_workers"),
                         [](const auto& scheme) {
                           std::string name = scheme.param;
                           std::erase_if(name, [](char c) { return !std::isalnum(c); });
                           return name;
                         });

}  // namespace
}  // namespace hemiola
