// For tests: ordinary programs, whose simulated runs give both the records to predict from and the
// truth to compare the predictions with.
#pragma once

#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/io/temp_folder.h"
#include "hemiola/record/record.h"
#include "hemiola/run.h"

namespace hemiola::whatif {

// The examples in one step or micro-batch. An example takes 1 ms of virtual time, so a step takes
// 10 ms.
inline constexpr size_t kExamples = 10;
inline constexpr uint32_t kMicroBatches = 6;
// The parameters of the dense model. They are so many that a replay simulates a smaller model in
// its place (Simulation::Miniature), which the tests thus cover.
inline constexpr size_t kValues = 70'000;
inline constexpr double kOptimizerSeconds = 3e-3;

inline std::function<void(Run&)> micro_batch_program(
    uint64_t steps, SumPrecision precision = SumPrecision::fixed64) {
  return [=](Run& run) {
    std::vector<float> values(kValues, 1.0F);
    ExactSteps exact =
        run.exact_steps({.tensors = {{"weights", kValues}},
                         .save = [] { return std::vector<std::span<const std::byte>>(); },
                         .load = [](std::span<const std::byte>) {},
                         .precision = precision,
                         .averaged = {.values = values}});
    for ([[maybe_unused]] const uint64_t step : exact.steps(steps)) {
      // In exact steps every worker runs the optimizer. In local steps only a worker that has
      // computed a micro-batch does.
      bool runs_optimizer = !exact.is_local();
      for ([[maybe_unused]] const uint32_t index : exact.micro_batches(kMicroBatches)) {
        exact.contribute({.tensors = {values}, .examples = kExamples});
        runs_optimizer = true;
      }
      if (runs_optimizer) run.spend(kOptimizerSeconds);
    }
    run.finish();
  };
}

// Calls `train` once for each step, and then finishes the run. `steps` is the total of all workers,
// which share the steps out among themselves.
inline void take_steps(Run& run, size_t steps, const std::function<void()>& train) {
  for (const Examples block : run.blocks(steps * kExamples, 5 * kExamples)) {
    for (size_t done = 0; done < block.size(); done += kExamples) {
      train();
      run.step(kExamples);
    }
  }
  run.finish();
}

inline void replica_program(Run& run) {
  std::vector<float> values(kValues);
  run.replica("weights", values);
  take_steps(run, 300, [&] { ++values[0]; });
}

inline void table_program(Run& run) {
  const Table table = run.table("items", {.rows = 50'000, .dim = 24});
  Random random(static_cast<uint64_t>(run.id()));
  std::vector<uint64_t> keys(300);
  const std::vector<float> updates(keys.size() * 24, 1.0F);
  take_steps(run, 160, [&] {
    for (uint64_t& key : keys) key = random.below(50'000);
    table.pull(keys);
    table.push(keys, updates);
  });
}

// Runs the program in the simulator, and returns the record of that run.
inline record::RunRecord simulate_and_record(Config config,
                                             const std::function<void(Run&)>& program) {
  const test::TempFolder folder;
  config.folder = folder.path("run");
  config.saves_model = false;
  config.output = {.quiet = true, .log = nullptr};
  config.simulation.ns_per_example = 1e6;
  simulate(config, program);
  return record::read_record(config.folder);
}

}  // namespace hemiola::whatif
