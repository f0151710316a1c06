// Scores of the examples of a file by a saved linear model.
#pragma once

#include "data/tabular/libsvm.h"
#include "hemiola/storage/model_store.h"
#include "models/linear/linear.h"
#include "models/scores.h"

namespace hemiola {

// logistic: the probability of the positive class. squared: the number. Features that the training
// data did not have count for nothing.
ScoredFile sparse_scores(LinearLoss loss, LibsvmOptions options, const ModelReader& model,
                         const ScoreRequest& wanted);
// The same for a table.
ScoredFile table_scores(LinearLoss loss, const ModelReader& model, const ScoreRequest& wanted);

// A model that takes the numbers of a table as they are has this fact for each: what a missing one
// counts as.
inline std::string mean_fact(size_t feature) { return "mean_" + std::to_string(feature); }

}  // namespace hemiola
