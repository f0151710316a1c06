// Scores the examples of a file with a saved linear model.
#pragma once

#include "data/tabular/libsvm.h"
#include "hemiola/unstable/storage/model_reader.h"
#include "models/linear/linear.h"
#include "models/scores.h"

namespace hemiola {

// For LIBSVM's format. The output is the probability of the positive class (logistic), the
// predicted number (squared), or the likeliest class and its probability (softmax). Features that
// the training data did not have are ignored.
ScoredFile sparse_scores(LinearLoss loss, LibsvmOptions options, const ModelReader& model,
                         const ScoreRequest& wanted);
// The same for tabular data such as a CSV file, under the logistic or the squared loss.
ScoredFile table_scores(LinearLoss loss, const ModelReader& model, const ScoreRequest& wanted);

// Names the fact with the training mean of a numeric feature, which replaces missing values. Only
// lasso models of tabular data save it.
inline std::string mean_fact(size_t feature) { return "mean_" + std::to_string(feature); }

}  // namespace hemiola
