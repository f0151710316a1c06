// Trains on one batch of triples: makes the questions, computes their loss, changes the rows.
#pragma once

#include <span>
#include <vector>

#include "hemiola/core/parameters.h"
#include "models/kge/questions.h"
#include "models/kge/rows.h"

namespace hemiola {

struct KgeBatch {
  std::span<const KgeTriple> triples;
  std::span<const Key> negatives;  // shared: one set; own: for each triple tails, then heads
  float rate = 0;
  uint64_t seed = 0;  // for dropout
};

// What both ways to train have in common. Thread safety: belongs to one thread.
class KgeTrainer {
 public:
  KgeTrainer(const KgeShape& shape, const KgeOptions& options, const KgeKernels& kernels);
  virtual ~KgeTrainer() = default;
  KgeTrainer(const KgeTrainer&) = delete;
  KgeTrainer& operator=(const KgeTrainer&) = delete;

  // Returns the sum of the losses of the batch's questions.
  virtual double train(const KgeBatch& batch, Parameters& params) = 0;

 protected:
  // In: scores. Out: the gradient of the loss by each score.
  float loss(float* scores, size_t n, float* positive) const;
  // For the rows of a table, still without weights for the penalties.
  KgeUpdate update_of(TableId table, float rate) const;
  // Puts the batch's relations into spread form (see KgeShape::spread), by slot.
  void spread(const KgeRows& relations);
  const float* relation(const KgeRows& relations, size_t slot) const;
  // A gradient step for the relations. `d` has their gradients by slot, in spread form.
  void update_relations(const KgeRows& relations, float rate, float* d, size_t ld,
                        Latches& latches);

  const KgeShape& shape_;
  const KgeOptions& options_;
  const KgeKernels& kernels_;
  const KgeQuestions questions_;

 private:
  std::vector<float> spread_;
};

}  // namespace hemiola
