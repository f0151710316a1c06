// Predictions with a saved topic model.
#pragma once

#include "models/predictor.h"

namespace hemiola {

// Answers a topic's number with its likeliest words, and "all" with every topic, the largest first.
std::unique_ptr<Predictor> topic_predictor(const ModelReader& model);

// Writes a line with the topic proportions of each document. The metrics come from document
// completion (shares.h) on those that have at least two known words.
ScoredFile score_documents(const ModelReader& model, const ScoreRequest& wanted);

}  // namespace hemiola
