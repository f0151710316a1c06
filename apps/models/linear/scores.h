// Makes predictions (*scores*) for the examples of a file with a saved linear model.
#pragma once

#include "data/tabular/libsvm.h"
#include "hemiola/storage/model_reader.h"
#include "models/linear/linear.h"
#include "models/scores.h"

namespace hemiola {

// Scores a file in LIBSVM's format, which is parsed as `options` says. `wanted` holds the file's
// path and a function that receives the output. Depending on `loss`, the output for each example is
// the probability of the positive class (logistic), the predicted number (squared), or the
// likeliest class and its probability (softmax). Features that the training data did not have are
// ignored. Returns statistics, such as the quality of the predictions if the file has labels.
ScoredFile sparse_scores(LinearLoss loss, LibsvmOptions options, const ModelReader& model,
                         const ScoreRequest& wanted);
// The same for tabular data such as a CSV file, under the logistic or the squared loss.
ScoredFile table_scores(LinearLoss loss, const ModelReader& model, const ScoreRequest& wanted);

// A saved model includes named numbers, called *facts*. This is the name of the fact that holds the
// mean of a numeric feature (one that encodes a number or a date) in the training data. These
// features have the lowest indices, and `feature` is one of those indices. The mean replaces
// missing values. Only lasso models of tabular data save it.
inline std::string mean_fact(size_t feature) { return "mean_" + std::to_string(feature); }

}  // namespace hemiola
