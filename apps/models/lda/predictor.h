// What saved topics answer.
#pragma once

#include "models/predictor.h"

namespace hemiola {

// To a topic's number: its likeliest words. To "all": each topic with its words, the largest first.
std::unique_ptr<Predictor> topic_answers(const ModelReader& model);

// For each document the shares of all topics.
ScoredFile score_documents(const ModelReader& model, const ScoreRequest& wanted);

}  // namespace hemiola
