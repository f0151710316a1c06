// Predictions with a saved topic model.
#pragma once

#include "models/predictor.h"

namespace hemiola {

// Makes an object that answers a user's queries about the model. Given a topic's number, it returns
// the topic's likeliest words. For the query "all" it returns each topic with its words, beginning
// with the topic to which the most words of the training text are assigned.
std::unique_ptr<Predictor> topic_predictor(const ModelReader& model);

// Writes the topic proportions of each document in the file `wanted.path` to the callback
// `wanted.write`, one line per document. Returns the perplexity and the log loss with which the
// model predicts every second word of a document from its other words. Also returns how many
// documents were evaluated, namely those with at least two words that are in the model's
// vocabulary.
ScoredFile score_documents(const ModelReader& model, const ScoreRequest& wanted);

}  // namespace hemiola
