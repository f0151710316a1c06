// The settings of the model `linear`. LinearTask trains the logistic and squared losses, and
// vectorises over an example's features. SoftmaxTask vectorises over the classes, standardises the
// features and minimises scikit-learn's objective.
#pragma once

#include <cstdint>

#include "hemiola/core/types.h"
#include "models/optimizer.h"
#include "models/schedule.h"
#include "models/step_scaling.h"

namespace hemiola {

enum class LinearLoss : uint8_t {
  logistic,  // log(1 + exp(-label * score)); labels are -1 and +1
  squared,   // (score - label)^2 / 2
  softmax    // the cross-entropy of the classes' scores; each distinct label is a class
};

constexpr TableId kLinearWeights{0};

// The default batch size under the softmax loss.
constexpr uint32_t kSoftmaxBatch = 256;

// The softmax loss ignores `optimizer`, `l1`, `l2`, `block_examples` and all of `schedule` except
// its epochs. Only the softmax loss uses `c`.
struct LinearOptions {
  LinearLoss loss = LinearLoss::logistic;
  Optimizer optimizer = Optimizer::adagrad;
  // The learning rate. 0 chooses default_rate(), or for softmax a rate that depends on the number
  // of features in an example.
  float rate = 0;
  RateSchedule schedule;
  float l1 = 0;
  // The weight of the L2 penalty. A negative value chooses 3e-6 for the logistic loss, and 0 for
  // the squared one.
  float l2 = -1;
  float c = 1;  // the weight of the summed loss against the L2 penalty, as in scikit-learn
  // Examples in a step. 0 chooses kSoftmaxBatch for softmax, and otherwise 1/2048 of the training
  // examples, but at least 64 and at most 512.
  uint32_t batch = 0;
  uint32_t block_examples = 0;  // 0: depends on the number of examples
  Parallelism parallelism;
  uint64_t seed = 1;

  float default_rate() const { return optimizer == Optimizer::adagrad ? 0.1f : 0.02f; }
};

}  // namespace hemiola
