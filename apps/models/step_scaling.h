// Adapts batch size and learning rate to the number of workers. The user states them for one
// process, and each worker's are derived so that a job learns about the same on any number of
// machines. docs/reference/steps.md has the rule, its reasons and its limits.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace hemiola {

// How the workers of a job share what they learn.
struct Parallelism {
  // On all nodes. Under `merge` a node counts as one worker. It is 1 for threads that share one
  // model, and under `rotate`, where no two workers change the same rows at once.
  uint32_t workers = 1;
  bool averages = false;  // each worker has a replica, and their mean is the model
  bool merges = false;    // the scheme is `merge`, which leaves AdaGrad's learning rate unscaled
  bool outer = false;     // the scheme is outer(H)
  uint32_t rotating_nodes = 1;  // under the scheme `rotate`: the number of nodes; otherwise 1
  bool scales = true;           // the setting train.scaling; if false, nothing is adapted
  // The user's learning rate, which apply_step_scaling() keeps here for error messages.
  std::optional<float> unscaled_rate = {};
};

// The adapted settings of one worker.
struct StepScaling {
  uint32_t batch = 0;  // examples in a step
  float rate = 1;      // factor on the learning rate
};

// The factor on AdaGrad's initial sum of squared gradients. Each of n replicas sums the squared
// gradients of only its share of the examples, so the factor is 1 / n up to n = 4. The learning
// rate is also multiplied by sqrt(n), so a replica's first update is up to sqrt(n / factor) times
// as large as in one process. To hold that ratio at 4, which is a heuristic limit, the factor is
// n / 16 for 4 to 16 replicas. The factor is 1 for more replicas, without averaging, under `merge`
// and outer(H), and if scaling is turned off.
float adagrad_initial_sum_factor(const Parallelism& parallelism);

// For dense models, which change all parameters by the mean gradient of a batch. `batch` is the
// batch size for one process. `adaptive` says that the size of an update does not depend on the
// gradient's norm, as with AdaGrad and Adam.
StepScaling step_scaling_for_means(const Parallelism& parallelism, uint32_t batch, bool adaptive);

// For sparse models. `examples` is the size of the whole training set.
StepScaling step_scaling_for_rows(const Parallelism& parallelism, uint32_t batch, bool adagrad,
                                  uint64_t examples);

// Returns sqrt(uses / uses_for_one_merge) for each row. For a given amount of traffic, this rule
// minimises the mean staleness of the rows that are read.
std::vector<float> merges_per_epoch(std::vector<float> uses, float uses_for_one_merge);

// The sentence that apply_step_scaling() returns. `set` is the batch size before scaling.
std::string step_scaling_text(const Parallelism& parallelism, uint32_t set,
                              const StepScaling& scaling);

// Sets `batch` and `rate` in a model's options. Returns a sentence such as "each of 4 workers takes
// steps of 16 examples", or an empty string if nothing has changed.
template <class Options>
std::string apply_step_scaling(Options& o, const StepScaling& scaling) {
  const std::string text = step_scaling_text(o.parallelism, o.batch, scaling);
  o.batch = scaling.batch;
  o.parallelism.unscaled_rate = o.rate;
  o.rate *= scaling.rate;
  return text;
}

}  // namespace hemiola
