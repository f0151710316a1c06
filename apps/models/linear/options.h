// The settings of the model `linear`, which predicts from a weighted sum of sparse features.
//
// The loss decides what is predicted, and which C++ class trains the weights:
//
//   logistic  one of two classes   LinearTask (linear.h)
//   squared   a number             LinearTask
//   softmax   one of many classes  SoftmaxTask (softmax.h)
//
// LinearTask has one weight for each feature and vectorises over the features of an example.
// SoftmaxTask has one weight for each feature and class, and vectorises over the classes. Its
// update rule also differs, because it standardises the features and minimises the same objective
// as scikit-learn's logistic regression. What the two share is in weights_task.h.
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

// The model's only parameter table (matrix of weights). It has a row for each feature, then one for
// the bias.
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
  RateSchedule schedule;  // the warm-up and decay of the learning rate, and the number of epochs
  float l1 = 0;           // the weight of the L1 penalty
  // The weight of the L2 penalty. A negative value chooses 3e-6 for the logistic loss, and 0 for
  // the squared one.
  float l2 = -1;
  float c = 1;  // the weight of the summed loss against the L2 penalty, as in scikit-learn
  // Examples in a step. 0 chooses kSoftmaxBatch for softmax, and otherwise 1/2048 of the training
  // examples, but at least 64 and at most 512.
  uint32_t batch = 0;
  // The number of examples in a *block*, the part of the data that a worker is assigned at once.
  uint32_t block_examples = 0;  // 0: depends on the number of examples
  Parallelism parallelism;      // how many workers there are, and how they synchronise
  uint64_t seed = 1;

  // The default learning rate of `optimizer`.
  float default_rate() const { return optimizer == Optimizer::adagrad ? 0.1f : 0.02f; }
};

}  // namespace hemiola
