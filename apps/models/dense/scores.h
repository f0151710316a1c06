// Classifies the examples of a file with a saved neural network (the built-in model that is called
// "dense"). A ScoreRequest names the file and has a callback that receives the output, one line for
// each example. The returned ScoredFile has the accuracy and the loss of the predictions if
// every example is labelled with one of the model's classes.
#pragma once

#include "data/tabular/libsvm.h"
#include "hemiola/storage/model_reader.h"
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
