// Training data that are passed in memory instead of in files. This is for code, such as the Python
// bindings, that trains one of Hemiola's built-in models on a single node, inside the calling
// process.
#pragma once

#include "data/ratings/ids.h"
#include "data/ratings/ratings.h"
#include "data/tabular/example_arrays.h"
#include "data/text/text.h"

namespace hemiola {

// The caller fills the member that its model trains on. The training job moves the data out of
// `ratings` or `text`, so an object can be used for only one job.
struct MemoryData {
  MemoryData() = default;
  MemoryData(const MemoryData&) = delete;

  // For matrix factorisation and ranking models. Put all ratings into ratings.train, and use
  // `users` and `items` to convert the ids of users and items to the numbers of their rows
  // (embeddings) in the model.
  RatingsSplit ratings;
  IdColumn users{ratings.train.user, ratings.test.user, ratings.user_names};
  IdColumn items{ratings.train.item, ratings.test.item, ratings.item_names};

  // For word2vec; fill it with add_sentence() from data/text/text.h.
  Corpus text;
  // For linear classifiers with the softmax loss. It only points to the caller's arrays, which must
  // not change until the job is over.
  ExampleArrays examples;
};

}  // namespace hemiola
