// A small training program that records what it sees, for the tests of this folder. It uses *exact
// steps*: synchronous steps whose result does not depend on which nodes computed them. Under an
// averaging scheme it takes *local steps*, and records only what must be equal in all nodes.
//
// It is as awkward as users' programs are: its state changes at the start and the end of each
// epoch, a tensor is used only now and then, one step has huge gradients, it evaluates in the
// middle of an epoch, it decides from a variable that it has registered for checkpoints whether to
// call a collective operation, and it leaves its last loop of steps with `break`.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "hemiola/run.h"

namespace hemiola::test {

struct Training {
  int epochs = 3;
  uint32_t steps_per_epoch = 5;
  uint32_t micro_batches = 7;
  SumPrecision precision = SumPrecision::fixed64;
  bool checkpoints_in_epoch = false;  // it also asks for checkpoints in the middle of epochs
  int stops_early_in_epoch = -1;      // the epoch in which it leaves the loop of epochs; -1: none
  std::string scheme = {};            // of the job, for those who start it
  std::string identity = {};          // a text that must be equal on all nodes
  // Called after each update, with the number of steps so far and the first weight.
  std::function<void(Run&, uint64_t, float&)> after_step = {};
};

// What one process has seen while its model was up to date.
struct Observations {
  bool has_model = false;
  // Hashes of the whole state and of the results of evaluations, by the position in the program.
  std::map<std::string, uint64_t> hashes;
  std::string wrong;  // a violation that the process has noticed itself
  // The micro-batches that it has computed, and those of them that were not counted in their step.
  uint64_t computed = 0, rejected = 0;
  uint32_t replayed_steps = 0;  // steps that it passed while its model was not up to date
  std::vector<std::pair<uint64_t, uint32_t>> trained_locally;  // steps and micro-batches
  double last_error = 0;  // of the model, in the last evaluation
  uint64_t examples_in_records = 0;
  float weight_after_loop = 0;  // whether or not the model was up to date
};

inline constexpr uint64_t kExamplesPerMicroBatch = 10;

void train_exactly(Run& run, const Training& training, Observations& seen);

// The observations of one worker that trains alone and without faults.
Observations train_alone(const Training& training);
// Empty if everything that a process has seen is also in `expected`.
std::string first_difference(const Observations& seen, const Observations& expected);

}  // namespace hemiola::test
