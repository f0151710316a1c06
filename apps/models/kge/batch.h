// Trains knowledge-graph embeddings on one batch of triples. Each triple gives two *questions*,
// (head, relation, ?) and (?, relation, tail). A trainer computes a vector and a loss for each
// question, and updates the rows (embeddings) of the entities and relations. A *slot* is the
// position of a row among the distinct rows of the batch (rows.h).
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
  // The negative samples. For KgeShared they are one set for the whole batch. For KgeOwn each
  // triple has its own: false tails, then false heads.
  std::span<const Key> negatives;
  float rate = 0;
  uint64_t seed = 0;  // for dropout
  // For each table, factors that lower the early learning rate of frequently used rows. May be
  // empty.
  std::span<const HotRowWarmup> warmups;
  uint64_t step = 1;  // counted over the whole run and all workers

  float rate_of(TableId table, Key key) const {
    return warmups.empty() ? rate : rate * warmups[table.value].at(key, step);
  }
};

// The base of the two trainers, KgeShared (shared.h) and KgeOwn (own.h). Thread safety: belongs to
// one thread.
class KgeTrainer {
 public:
  KgeTrainer(const KgeShape& shape, const KgeOptions& options, const KgeKernels& kernels);
  virtual ~KgeTrainer() = default;
  KgeTrainer(const KgeTrainer&) = delete;
  KgeTrainer& operator=(const KgeTrainer&) = delete;

  // Returns the sum of the losses of the batch's questions.
  virtual double train(const KgeBatch& batch, Parameters& params) = 0;

 protected:
  // Returns the loss of one question from the `scores` of its n negatives and the score of its true
  // answer (`positive`), and replaces each score by the derivative of the loss with respect to it.
  float loss(float* scores, size_t n, float* positive) const;
  // The update parameters for the rows of a table, before the penalties are weighted by how often
  // the batch uses a row.
  KgeUpdate update_of(TableId table, float rate) const;
  // Puts the batch's relations into *spread form*, by slot. That form differs from the stored row
  // only for RotatE, whose angles become complex numbers.
  void spread(const KgeRows& relations);
  const float* relation(const KgeRows& relations, size_t slot) const;
  // A gradient step for the relations. `d` has their gradients by slot, in spread form and `ld`
  // floats apart. `latches` are the locks of single rows.
  void update_relations(const KgeRows& relations, const KgeBatch& batch, float* d, size_t ld,
                        Latches& latches);

  const KgeShape& shape_;
  const KgeOptions& options_;
  const KgeKernels& kernels_;
  const KgeQuestions questions_;

 private:
  std::vector<float> spread_;
};

}  // namespace hemiola
