// Small programs that call the engine as real training does, for the tests of `hemiola sim RUN`. A
// test simulates one, predicts its throughput on other machines from the record, and compares that
// with a simulation of those machines. All times are virtual.
#pragma once

#include <functional>
#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/run.h"
#include "hemiola/unstable/io/temp_folder.h"
#include "hemiola/unstable/record/record.h"

namespace hemiola::whatif {

// Each example takes 1 ms, so a step or micro-batch takes 10 ms.
inline constexpr size_t kExamplesPerStep = 10;
inline constexpr uint32_t kMicroBatchesPerBatch = 6;
// Large enough that a replay shrinks the model (Simulation::Miniature).
inline constexpr size_t kParameters = 70'000;
inline constexpr double kOptimizerSeconds = 3e-3;  // for one update of the dense model

// With 0 epochs it calls `train` once outside of Run::epochs(), so that the record has no epoch.
inline void train_and_finish(Run& run, int epochs, const std::function<void()>& train) {
  if (epochs == 0) {
    train();
  } else {
    for ([[maybe_unused]] const int epoch : run.epochs(epochs)) train();
  }
  run.finish();
}

// The change depends on the worker, because the engine could skip sending equal replicas.
inline void update_own_copy(const Run& run, std::vector<float>& weights) {
  weights[0] += static_cast<float>(1 + run.id());
}

struct MicroBatchTraining {
  uint64_t batches = 0;  // in each epoch, or in the whole run if it has no epochs
  int epochs = 0;
  SumPrecision precision = SumPrecision::fixed64;
  uint64_t barrier_every = 0;  // in batches, as if the program logged or evaluated; 0: never
};

// Makes the calls of a PyTorch job, in exact or local steps.
inline std::function<void(Run&)> micro_batch_program(MicroBatchTraining training) {
  return [=](Run& run) {
    std::vector<float> values(kParameters, 1.0F);  // serve as both the weights and the gradient
    // No worker joins or resumes, so there is no state to save or load.
    ExactSteps exact =
        run.exact_steps({.tensors = {{"weights", kParameters}},
                         .save = [] { return std::vector<std::span<const std::byte>>(); },
                         .load = [](std::span<const std::byte>) {},
                         .precision = training.precision,
                         .averaged = {.values = values}});
    train_and_finish(run, training.epochs, [&] {
      for (const uint64_t batch : exact.steps(training.batches)) {
        // In exact steps every worker runs the optimizer. In local steps only a worker that has
        // computed a micro-batch does.
        bool runs_optimizer = !exact.is_local();
        for ([[maybe_unused]] const uint32_t index : exact.micro_batches(kMicroBatchesPerBatch)) {
          exact.contribute({.tensors = {values}, .examples = kExamplesPerStep});
          runs_optimizer = true;
        }
        if (runs_optimizer) run.spend(kOptimizerSeconds);
        if (runs_optimizer && exact.is_local()) update_own_copy(run, values);
        if (training.barrier_every > 0 && batch % training.barrier_every == 0) run.barrier();
      }
    });
  };
}

// `steps` is the total of all workers.
inline void take_steps(Run& run, size_t steps, const std::function<void()>& train) {
  for (const Examples block : run.blocks(steps * kExamplesPerStep, 5 * kExamplesPerStep)) {
    for (size_t done = 0; done < block.size(); done += kExamplesPerStep) {
      train();
      run.step(kExamplesPerStep);
    }
  }
}

// `steps` counts the steps of all workers in one epoch, or in a run without epochs.
inline std::function<void(Run&)> replica_program(size_t steps, int epochs = 0) {
  return [=](Run& run) {
    std::vector<float> weights(kParameters);
    run.replica("weights", weights);
    train_and_finish(run, epochs,
                     [&] { take_steps(run, steps, [&] { update_own_copy(run, weights); }); });
  };
}

inline void table_program(Run& run) {
  constexpr size_t kRows = 50'000, kDim = 24, kRowsPerStep = 300, kSteps = 160;
  const Table table = run.table("items", {.rows = kRows, .dim = kDim});
  Random random(static_cast<uint64_t>(run.id()));
  std::vector<uint64_t> keys(kRowsPerStep);
  const std::vector<float> updates(kRowsPerStep * kDim, 1.0F);
  take_steps(run, kSteps, [&] {
    for (uint64_t& key : keys) key = random.below(kRows);
    table.pull(keys);
    table.push(keys, updates);
  });
  run.finish();
}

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
