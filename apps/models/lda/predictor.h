// Predictions with a saved topic model.
#pragma once

#include "models/predictor.h"

namespace hemiola {

// For the number of a topic, the predictor returns its likeliest words. For "all", it returns each
// topic with its words, the largest topic first.
std::unique_ptr<Predictor> topic_predictor(const ModelReader& model);

// Writes the topic proportions of each document in a file.
ScoredFile score_documents(const ModelReader& model, const ScoreRequest& wanted);

}  // namespace hemiola
