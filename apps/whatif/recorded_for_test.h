// Small training programs for the tests of `hemiola sim RUN`, the command that predicts how fast
// the finished training run RUN would be on other machines.
//
// A test runs one of these programs in the simulator, and makes a prediction for other machines
// from the *record* of that run (its measurements of time and traffic). It then runs the same
// program on those machines, again in the simulator, and compares the throughput with the
// prediction. All times are those of the simulator's virtual clock, so the results do not depend on
// the computer that runs the test.
//
// The programs learn nothing. They only call the engine (Hemiola's library, through the class Run)
// as real training programs do. Every worker (training thread) of a job runs the same program.
#pragma once

#include <functional>
#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/io/temp_folder.h"
#include "hemiola/record/record.h"
#include "hemiola/run.h"

namespace hemiola::whatif {

// The training examples that a worker processes at once: a micro-batch in micro_batch_program(),
// and a mini-batch in the other programs. Each example takes 1 ms, so this takes 10 ms.
inline constexpr size_t kExamplesPerStep = 10;
inline constexpr uint32_t kMicroBatchesPerBatch = 6;
// The size of the dense model. For a model of this size, a prediction simulates a smaller model and
// counts each of its floats as several when it computes times (Simulation::Miniature), so the tests
// cover that mechanism too.
inline constexpr size_t kParameters = 70'000;
inline constexpr double kOptimizerSeconds = 3e-3;  // for one update of the dense model

// Calls `train` once in each of `epochs` epochs, and finishes the run. With 0 epochs it calls
// `train` once, outside of Run::epochs(), so that the record has no complete epoch.
inline void train_and_finish(Run& run, int epochs, const std::function<void()>& train) {
  if (epochs == 0) {
    train();
  } else {
    for ([[maybe_unused]] const int epoch : run.epochs(epochs)) train();
  }
  run.finish();
}

// Stands for a worker's update of its own copy of the model. The change depends on the worker's
// number, run.id(), so that the copies differ. Otherwise the engine could skip sending them, and
// the run would be faster than real training.
inline void update_own_copy(const Run& run, std::vector<float>& weights) {
  weights[0] += static_cast<float>(1 + run.id());
}

struct MicroBatchTraining {
  uint64_t batches = 0;  // in each epoch, or in the whole run if it has no epochs
  int epochs = 0;
  SumPrecision precision =
      SumPrecision::fixed64;   // the number format in which gradients are summed
  uint64_t barrier_every = 0;  // in batches, as if the program logged or evaluated; 0: never
};

// Data-parallel training of a dense model, with the calls that a PyTorch job makes. Each batch is
// cut into micro-batches, which are divided among the workers. By default the engine sums their
// gradients in every batch ("exact steps"). If the job's synchronisation scheme (its method of
// sharing what workers learn) averages models, as "gossip" does, each worker instead updates its
// own copy of the model ("local steps").
inline std::function<void(Run&)> micro_batch_program(MicroBatchTraining training) {
  return [=](Run& run) {
    std::vector<float> values(kParameters, 1.0F);  // serve as both the weights and the gradient
    // No worker joins or resumes, so there is no state to save or load. `averaged` names the
    // weights that the engine averages between local steps.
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
        if (runs_optimizer) run.spend(kOptimizerSeconds);  // advances the virtual clock
        if (runs_optimizer && exact.is_local()) update_own_copy(run, values);
        if (training.barrier_every > 0 && batch % training.barrier_every == 0) run.barrier();
      }
    });
  };
}

// Calls `train` once for each step (mini-batch) of this worker. `steps` is the total of all
// workers. The engine hands them out on demand, in blocks of five, so a faster worker takes more.
inline void take_steps(Run& run, size_t steps, const std::function<void()>& train) {
  for (const Examples block : run.blocks(steps * kExamplesPerStep, 5 * kExamplesPerStep)) {
    for (size_t done = 0; done < block.size(); done += kExamplesPerStep) {
      train();
      run.step(kExamplesPerStep);  // ends the step, and may wait for other workers
    }
  }
}

// Each worker trains a replica, which is its own copy of a dense model, and the engine averages the
// replicas. `steps` counts the steps of all workers in one epoch, or in a run without epochs.
inline std::function<void(Run&)> replica_program(size_t steps, int epochs = 0) {
  return [=](Run& run) {
    std::vector<float> weights(kParameters);
    run.replica("weights", weights);
    train_and_finish(run, epochs,
                     [&] { take_steps(run, steps, [&] { update_own_copy(run, weights); }); });
  };
}

// Trains an embedding table on the parameter server. Each step reads (pulls) random rows, and adds
// (pushes) an update to them.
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

// Runs the program in the simulator, and returns the record of that run: the content of its
// record.json, which says how each worker has spent its time and what the nodes have sent.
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
