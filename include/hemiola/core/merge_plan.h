// How the scheme `merge` combines the changes that several nodes have made to the same rows.
//
// Adding the changes overshoots for a row that every node has already fitted, and averaging them
// loses progress on a row that only one node has touched. A MergePlan chooses the compromise. The
// default averages all rows, with their optimiser state, in every round. All nodes must use the
// same plan.
#pragma once

#include <cstdint>
#include <vector>

namespace hemiola {

struct MergePlan {
  enum class Rule : uint8_t {
    // The mean of the changes, weighted by the number of examples that each node has processed.
    mean,
    // The sum of the changes, scaled down for each row: the higher the curvature of the loss, the
    // closer the result is to their mean. The curvature is estimated from AdaGrad's sums of squared
    // gradients. In every table, the optimiser's state in a row must consist of these sums.
    adagrad,
    // The sum of the changes, with its Euclidean norm clipped for each row. The limit is 1.2, or
    // the largest norm of one node's change if that is more. This suits embeddings with a norm of 2
    // to 4 that are trained by plain SGD.
    short_sum,
  };
  Rule rule = Rule::mean;

  // For `adagrad`: the learning rate, multiplied by the number of rows whose updates add up in
  // the prediction for one example (2 for a product of two embeddings).
  float rate = 0;
  // For `adagrad`: the epsilon under AdaGrad's square root.
  float first_squares = 0;

  // About how many examples a node processes between two rounds. If it is 0 or more than an eighth
  // of the node's examples in an epoch, that eighth is used. With `adagrad` and a non-empty
  // `times`, the interval starts shorter and grows to at most 2.5 times this length, or 8 times if
  // `mean_example` is given.
  uint64_t examples = 0;

  // times[table][row] is roughly how many times per epoch the row should be merged, so that rarely
  // used rows are sent less often. Every row is also merged at the end of an epoch. If `times` or
  // the vector of a table is empty, the rows take part in every round.
  std::vector<std::vector<float>> times;

  // The next two fields have one element for each row of the first table, or are empty.

  // For a prediction of the form sum_k x[k] * w[k], where w[k] is the first value of row k: the
  // mean of x[k] over the training data, which is 1 for an intercept. After each round the weights
  // are corrected so that the mean prediction moves as far as it has moved on the nodes on average,
  // with each node weighted by its number of examples. Otherwise many small changes that all shift
  // the predictions would add up and overshoot.
  std::vector<float> mean_example;

  // For `adagrad` with one sum of squared gradients in a row: the largest second derivative of the
  // loss of a whole epoch with respect to a value of the row. It replaces the estimate from
  // AdaGrad's sums, which is too low for a loss whose gradients vanish where the fit is good, such
  // as the squared error.
  std::vector<float> curvature;
};

}  // namespace hemiola
