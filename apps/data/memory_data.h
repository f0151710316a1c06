// Training data that are passed in memory, for a job with a single node in the caller's process.
#pragma once

#include "data/ratings/ids.h"
#include "data/ratings/ratings.h"
#include "data/tabular/example_arrays.h"
#include "data/text/text.h"

namespace hemiola {

// The job moves the data out of `ratings` or `text`, so an object serves only one job.
struct MemoryData {
  MemoryData() = default;
  MemoryData(const MemoryData&) = delete;

  // Put all ratings into ratings.train, and convert their ids to rows with `users` and `items`.
  RatingsSplit ratings;
  IdColumn users{ratings.train.user, ratings.test.user, ratings.user_names};
  IdColumn items{ratings.train.item, ratings.test.item, ratings.item_names};

  // For word2vec; fill it with add_sentence() from data/text/text.h.
  Corpus text;
  // For softmax classifiers. The caller's arrays must not change until the job is over.
  ExampleArrays examples;
};

}  // namespace hemiola
