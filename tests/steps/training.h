// A small training program that records its state as it runs. In local steps it records only what
// must be equal on all nodes: the learning rate, and the weights where they have been averaged.
//
// It deliberately does the difficult things that users' programs do. Its state changes at both ends
// of an epoch, one tensor rarely gets a gradient, and one exact step has huge gradients. It
// evaluates in the middle of an epoch, leaves a loop with `break`, and makes a collective operation
// depend on a checkpointed variable.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "hemiola/run.h"
#include "tests/steps/awkward.h"
#include "tests/steps/simulated_device.h"

namespace hemiola::test {

struct Training {
  int epochs = 3;
  uint32_t steps_per_epoch = 5;
  uint32_t micro_batches = 7;  // per step
  // If set, it promises no equal bits, and compares each result with the mean that it should be.
  std::optional<uint32_t> most_at_once = {};
  SumPrecision precision = SumPrecision::fixed64;
  bool checkpoints_in_epoch = false;  // it also asks for checkpoints in the middle of epochs
  // It evaluates other weights, as programs do with a moving average, and then restores its own
  // from a copy of which Hemiola does not know.
  bool swaps_weights = false;
  // It leaves the last epoch late, with `break`, and then loads other weights, such as its best.
  bool ends_with_other_weights = false;
  // Empty for exact steps. The test must also put it into the job's configuration.
  std::string scheme = {};
  // For sync.compress, see settings_for(). The model then has a tensor that is large enough to be
  // rounded, and whose gradients suddenly fall.
  std::string compress = {};
  std::string identity = {};
  // Called after each step, with the number of steps so far and the model's first weight.
  std::function<void(Run&, uint64_t, float&)> after_step = {};
  // Called with the number of earlier steps and each gradient that this process computes.
  std::function<void(uint64_t, std::span<float>)> after_gradient = {};
  std::optional<Awkward> awkward = {};  // for its timing
  bool has_awkward_noise = false;
  std::string rounding = {};
  bool has_loss_scaler = false;             // it skips an update that is not finite
  std::optional<DeviceTiming> device = {};  // if set, the process sums on a SimulatedDevice
  double seconds_to_load = 0;               // the state of another node
  // For negative controls: it hands over its live memory as if that were a copy, or an old state.
  bool lends_state = false, saves_old_state = false;
  // It logs in a collective operation after each exact step, unless a member is late. As a negative
  // control, it does so even then.
  bool logs = false, logs_despite_late_members = false;
  // It also trains three tables: a dense one, a sparse one, and one whose rows come and go.
  bool has_tables = false;
  // If set, the nodes compare their state, with a value that is this much larger on each next one.
  std::optional<double> spread_of_state = {};
};

// What one process has seen while its model was up to date. That of a joining process is not, until
// it has reached the others' position and received their model.
struct Observations {
  bool has_model = false;  // its model has been up to date at some point
  // Hashes of the training state and of evaluations, by position in the program, such as "step 3".
  std::map<std::string, uint64_t> hashes;
  std::string violation;  // describes an error of Hemiola, e.g. a micro-batch counted twice
  // Numbers of micro-batches.
  uint64_t computed = 0, rejected = 0;
  uint64_t counted_together = 0;
  uint64_t replayed_steps = 0;   // as a late member
  uint64_t skipped_updates = 0;  // by the loss scaler
  // A pair (step, index) for each micro-batch that it has computed in local steps.
  std::vector<std::pair<uint64_t, uint32_t>> trained_locally;
  double last_error = 0;  // in the last evaluation: the sum of |weight - 1| over all weights
  // The training examples of all epochs, according to Hemiola's statistics for each epoch.
  uint64_t examples_in_records = 0;
};

inline constexpr uint64_t kExamplesPerMicroBatch = 10;
inline constexpr double kSecondsPerMicroBatch = 0.01;  // in a FaultyJob

void run_training_program(Run& run, const Training& training, Observations& seen);

std::vector<std::string> settings_for(const Training& training,
                                      std::vector<std::string> others = {});
// The observations of one worker that takes exact steps without faults.
Observations train_alone(const Training& training);
// Returns `seen.violation`, or else describes the first of the hashes in `seen` that `expected`
// lacks or contradicts. Empty if there is neither.
std::string first_difference(const Observations& seen, const Observations& expected);

}  // namespace hemiola::test
