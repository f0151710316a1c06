// Predictions with a saved topic model.
#pragma once

#include "models/predictor.h"

namespace hemiola {

// Makes a predictor whose query is a topic's number, for which it returns the topic's likeliest
// words. For the query "all" it returns each topic with its words, the largest topic first.
std::unique_ptr<Predictor> topic_predictor(const ModelReader& model);

// Writes the topic proportions of each document in the file `wanted.path`, and returns a summary.
ScoredFile score_documents(const ModelReader& model, const ScoreRequest& wanted);

}  // namespace hemiola
