// How the settings of the learning become the steps of one worker, so that a job learns the same on
// any number of machines. docs/reference/steps.md has the rule, its reasons and its limits.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace hemiola {

// How the workers of a job share what they learn.
struct Parallelism {
  uint32_t workers = 1;   // on all nodes; 1 also for the threads of one process
  bool averages = false;  // each worker has a replica, and their mean is the model
  bool merges = false;    // so that AdaGrad's steps are those of one process: local
  bool outer = false;     // the mean then goes further in the direction that it took: outer(H)
  uint32_t homes = 1;     // nodes that lend each other rows
  bool scales = true;     // train.scaling; else each worker takes the steps that were set
};

// The steps of one worker.
struct StepScaling {
  uint32_t batch = 0;  // examples in a step
  float rate = 1;      // factor on the learning rate
};

// Where a mean over replicas has taken a part of each one's changes, it has taken that part of
// AdaGrad's sums too. So sums begin at this share of what one process begins with. With more than 4
// workers it grows again: no first step is more than 4 times that of one process.
float first_squares(const Parallelism& parallelism);

// For models that change all their values by the mean gradient of a batch. adaptive: steps do not
// depend on how long gradients are, as with AdaGrad and Adam.
StepScaling step_scaling_for_means(const Parallelism& parallelism, uint32_t batch, bool adaptive);

// For models where each example changes a few rows. `examples`: in an epoch of all workers.
StepScaling step_scaling_for_rows(const Parallelism& parallelism, uint32_t batch, bool adagrad,
                                  uint64_t examples);

// How often nodes merge rows in an epoch, from how often these are used: once for `once` uses,
// twice for four times as many. For a given number of bytes that keeps the rows freshest.
std::vector<float> merges_for(std::vector<float> uses, float once);

std::string pace_text(const Parallelism& parallelism, uint32_t set, const StepScaling& pace);

// Sets `batch` and `rate` of a model's options. Returns "each of 4 workers takes steps of 16
// examples", or nothing if that is what was set.
template <class Options>
std::string apply_step_scaling(Options& o, const StepScaling& pace) {
  const std::string text = pace_text(o.parallelism, o.batch, pace);
  o.batch = pace.batch;
  o.rate *= pace.rate;
  return text;
}

}  // namespace hemiola
