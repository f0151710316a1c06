// Classifies the examples of a file with a saved neural network. The result has metrics only if
// every example is labelled with one of the model's classes.
#pragma once

#include "data/tabular/libsvm.h"
#include "hemiola/unstable/storage/model_reader.h"
#include "models/dense/dense.h"
#include "models/scores.h"

namespace hemiola {

// For images. Each line of output has the class with the highest score, and its probability.
// `options` are those that the model was trained with.
ScoredFile dense_scores(const DenseOptions& options, const ModelReader& model,
                        const ScoreRequest& wanted);
// The same for tabular data, or, if `libsvm` is not null, for sparse examples in the LIBSVM format.
// Classes have the same names as in the training data.
ScoredFile dense_table_scores(const DenseOptions& options, const LibsvmOptions* libsvm,
                              const ModelReader& model, const ScoreRequest& wanted);

}  // namespace hemiola
