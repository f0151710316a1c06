// Trains knowledge-graph embeddings on one batch of triples.
#pragma once

#include <span>
#include <vector>

#include "hemiola/core/parameters.h"
#include "models/hot_row_warmup.h"
#include "models/kge/questions.h"
#include "models/kge/rows.h"

namespace hemiola {

struct KgeBatch {
  std::span<const KgeTriple> triples;
  // KgeSharedTrainer takes one set for the batch. KgeOwnTrainer takes them triple by triple: first
  // the wrong tails, then the wrong heads.
  std::span<const Key> negatives;
  float rate = 0;
  uint64_t seed = 0;  // for dropout
  // By table; may be empty.
  std::span<const HotRowWarmup> warmups;
  uint64_t step = 1;  // this batch's estimated number, counted over all epochs and all workers

  float rate_of(TableId table, Key key) const {
    return warmups.empty() ? rate : rate * warmups[table.value].at(key, step);
  }
};

// Thread safety: belongs to one thread.
class KgeTrainer {
 public:
  KgeTrainer(const KgeShape& shape, const KgeOptions& options, const KgeKernels& kernels);
  virtual ~KgeTrainer() = default;
  KgeTrainer(const KgeTrainer&) = delete;
  KgeTrainer& operator=(const KgeTrainer&) = delete;

  // Returns the sum of the losses of the batch's questions.
  virtual double train(const KgeBatch& batch, Parameters& params) = 0;

 protected:
  // Returns the loss of one question, and replaces each score by the loss's derivative.
  float loss(float* scores, size_t n, float* positive) const;
  // The weights of the penalties are for one use of a row; the caller multiplies them by its uses.
  KgeUpdate update_of(TableId table, float rate) const;
  // Computes the expanded forms (questions.h) that relation() returns.
  void expand_relations(const KgeRows& relations);
  const float* relation(const KgeRows& relations, size_t slot) const;
  // `d` has the gradients by slot, in expanded form and `ld` floats apart.
  void update_relations(const KgeRows& relations, const KgeBatch& batch, float* d, size_t ld,
                        Latches& latches);

  const KgeShape& shape_;
  const KgeOptions& options_;
  const KgeKernels& kernels_;
  const KgeQuestions questions_;

 private:
  std::vector<float> expanded_;  // the relations in expanded form, by slot
};

}  // namespace hemiola
