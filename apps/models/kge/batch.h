// Trains on one batch of triples. Each triple gives two *questions*, (head, relation, ?) and (?,
// relation, tail). This computes their vectors and their loss, and updates the rows. A *slot* is
// the position of a row among the distinct rows of the batch (rows.h).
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
  std::span<const Key> negatives;  // shared: one set; own: for each triple tails, then heads
  float rate = 0;
  uint64_t seed = 0;                      // for dropout
  std::span<const HotRowWarmup> warmups;  // for each table, or empty
  uint64_t step = 1;                      // of the run, over all workers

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
  // Returns the loss of one question, and replaces each score by the derivative of the loss with
  // respect to it.
  float loss(float* scores, size_t n, float* positive) const;
  // The update parameters for the rows of a table, before the penalties are weighted by the uses of
  // a row.
  KgeUpdate update_of(TableId table, float rate) const;
  // Puts the batch's relations into spread form (see KgeShape::spread), by slot.
  void spread(const KgeRows& relations);
  const float* relation(const KgeRows& relations, size_t slot) const;
  // A gradient step for the relations. `d` has their gradients by slot, in spread form.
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
