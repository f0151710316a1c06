// A small training program that records its own state and results as it runs, for the tests of this
// folder. It uses *exact steps*: synchronous steps whose result does not depend on which nodes
// computed them. If the job uses an averaging scheme, such as local SGD or gossip, the program
// takes *local steps* instead, in which each node trains its own copy of the model. It then records
// only what must be equal on all nodes: the learning rate after each step, and the weights only
// where the nodes have averaged them.
//
// The program deliberately does the difficult things that users' programs do. Its state changes at
// the start and the end of each epoch. One tensor gets a gradient from only a tenth of the
// micro-batches, and one exact step has gradients a million times as large as usual. The program
// evaluates in the middle of an epoch, and leaves its last loop of steps with `break`. Whether it
// calls one of its collective operations depends on a variable that is saved in checkpoints.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "hemiola/run.h"

namespace hemiola::test {

// The options of the program.
struct Training {
  int epochs = 3;
  uint32_t steps_per_epoch = 5;
  uint32_t micro_batches = 7;  // per step
  // The number format in which gradients are summed; fixed64 is 64-bit fixed point.
  SumPrecision precision = SumPrecision::fixed64;
  bool checkpoints_in_epoch = false;  // it also asks for checkpoints in the middle of epochs
  int stops_early_in_epoch = -1;      // the epoch in which it leaves the loop of epochs; -1: none
  // It evaluates other weights, as programs do with a moving average, and then restores its own
  // from a copy of which Hemiola does not know.
  bool swaps_weights = false;
  // The averaging scheme, or empty for exact steps. The test that starts the job must also put it
  // into the job's configuration.
  std::string scheme = {};
  // A description of the model. Hemiola requires it to be equal on all nodes.
  std::string identity = {};
  // Called after the update of each exact step, if the model is up to date (see Observations). It
  // gets the program's handle to Hemiola (Run), the number of steps so far and the model's first
  // weight.
  std::function<void(Run&, uint64_t, float&)> after_step = {};
};

// What one process has seen while its model was *up to date*, that is, equal to the job's current
// model. A process that joins a running job starts the program from its beginning, and its model is
// not up to date until it has reached the others' position in the program and received the model
// from another node.
struct Observations {
  bool has_model = false;    // its model has been up to date at some point
  bool has_stepped = false;  // it has completed an exact step with that model
  // Hashes of the program's training state, such as its weights and learning rate, and of the
  // results of evaluations. The key is the position in the program, such as "step 3".
  std::map<std::string, uint64_t> hashes;
  std::string violation;  // describes an error of Hemiola, e.g. a micro-batch counted twice
  // The number of micro-batches that it has computed, and how many of these were not counted in
  // their step, for example because another node had computed them first.
  uint64_t computed = 0, rejected = 0;
  uint32_t replayed_steps = 0;  // iterations of its loop of steps without an up-to-date model
  // A pair (step, index) for each micro-batch that it has computed in local steps.
  std::vector<std::pair<uint64_t, uint32_t>> trained_locally;
  double last_error = 0;  // in the last evaluation: the sum of |weight - 1| over all weights
  // The training examples of all epochs, according to Hemiola's statistics for each epoch.
  uint64_t examples_in_records = 0;
  // The first weight after the loop of epochs, whether or not the model was up to date.
  float weight_after_loop = 0;
};

inline constexpr uint64_t kExamplesPerMicroBatch = 10;

// Runs the program in one training thread, in exact or local steps, and fills `seen`.
void run_training_program(Run& run, const Training& training, Observations& seen);

// The observations of a job with one training thread and no faults, which takes exact steps.
Observations train_alone(const Training& training);
// Returns `seen.violation`, or else describes the first of the hashes in `seen` that `expected`
// lacks or contradicts. Empty if there is neither.
std::string first_difference(const Observations& seen, const Observations& expected);

}  // namespace hemiola::test
