// Classifies the examples of a file with a saved net.
#pragma once

#include "data/tabular/libsvm.h"
#include "hemiola/storage/model_reader.h"
#include "models/dense/dense.h"
#include "models/scores.h"

namespace hemiola {

// A line has the class with the highest score, and its probability. `options`: those of the model.
ScoredFile dense_scores(const DenseOptions& options, const ModelReader& model,
                        const ScoreRequest& wanted);
// The same for a table, or with `libsvm` for sparse examples. The class is called as in training.
ScoredFile dense_table_scores(const DenseOptions& options, const LibsvmOptions* libsvm,
                              const ModelReader& model, const ScoreRequest& wanted);

}  // namespace hemiola
