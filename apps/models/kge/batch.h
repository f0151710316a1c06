// Trains knowledge-graph embeddings (KGE) on one batch of (head, relation, tail) triples. Each
// triple gives two *questions*, (head, relation, ?) and (?, relation, tail). For each question, a
// trainer combines the two given embeddings into a vector, and scores the true answer and some
// *negatives* (randomly drawn wrong answers) against it. It then updates the embeddings, which are
// the *rows* of two tables, one for entities and one for relations. A *slot* is the position of a
// row among the distinct rows of the batch (rows.h).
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
  // The negative samples. For KgeSharedTrainer they are one set for the whole batch. For
  // KgeOwnTrainer each triple has its own, and they are listed triple by triple: first the triple's
  // wrong tails, and then its wrong heads.
  std::span<const Key> negatives;
  float rate = 0;     // the learning rate
  uint64_t seed = 0;  // for dropout
  // For each table, factors that lower the learning rate of frequently used rows early in training.
  // May be empty.
  std::span<const HotRowWarmup> warmups;
  uint64_t step = 1;  // this batch's estimated number, counted over all epochs and all workers

  float rate_of(TableId table, Key key) const {
    return warmups.empty() ? rate : rate * warmups[table.value].at(key, step);
  }
};

// The base class of the two trainers, KgeSharedTrainer (shared.h) and KgeOwnTrainer
// (own_negatives.h). Thread safety: belongs to one thread.
class KgeTrainer {
 public:
  // `shape` has the sizes of the embeddings and says how they are scored, `options` has the
  // hyperparameters, and `kernels` are the vectorised inner loops.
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
  // The optimiser's settings for the rows of a table. They include the weights of the L2 penalty
  // and of the N3 penalty (the sum of cubed magnitudes). The weights are for one use of a row, so a
  // caller that applies several uses in one update multiplies them by the number of uses.
  KgeUpdate update_of(TableId table, float rate) const;
  // Converts the batch's relations into the form in which they are used for scoring, called
  // *expanded form*. It differs from the stored row only for the model RotatE, whose angles become
  // complex numbers. relation() then returns the converted row of a slot.
  void expand_relations(const KgeRows& relations);
  const float* relation(const KgeRows& relations, size_t slot) const;
  // A gradient step for the relations. `d` has their gradients by slot, in expanded form and `ld`
  // floats apart. `latches` provides the lock that is held while a row is updated.
  void update_relations(const KgeRows& relations, const KgeBatch& batch, float* d, size_t ld,
                        Latches& latches);

  const KgeShape& shape_;
  const KgeOptions& options_;
  const KgeKernels& kernels_;
  const KgeQuestions questions_;  // computes the vectors of questions, and their gradients

 private:
  std::vector<float> expanded_;  // the relations in expanded form, by slot
};

}  // namespace hemiola
