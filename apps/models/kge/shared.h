// The trainer for KgeSharing::shared, where all questions of a batch have the same negatives.
// Scores and gradients are then matrix products, and each row is updated once in a batch.
#pragma once

#include "hemiola/unstable/core/memory/arena.h"
#include "models/kge/batch.h"

namespace hemiola {

class KgeSharedTrainer : public KgeTrainer {
 public:
  using KgeTrainer::KgeTrainer;
  double train(const KgeBatch& batch, Parameters& params) override;

 private:
  // Side 0 asks for the tail, and side 1 for the head.
  struct Slots {
    uint32_t head = 0, tail = 0;
    uint32_t relation[2] = {};  // by side; they differ if the model has rows for inverse relations

    uint32_t from(KgeSide side) const { return side == KgeSide::tail ? head : tail; }
    uint32_t answer(KgeSide side) const { return side == KgeSide::tail ? tail : head; }
  };
  // A question of the current chunk of the batch. `row` is its index in q_, dq_ and scores_, and
  // `seed` is for dropout.
  struct Question {
    const Slots& slots;
    KgeSide side;
    size_t row;
    unsigned seed;
  };

  template <class Use>
  void for_questions(const KgeBatch& batch, size_t first, size_t count, Use use);
  void find_rows(const KgeBatch& batch);
  void allocate_buffers();
  void pack_negatives();
  double train_chunk(const KgeBatch& batch, size_t first, size_t count);
  void compute_vector(const Question& question);
  void score(size_t questions);
  // Returns the question's loss, and replaces its scores by the loss's derivatives.
  double loss_gradients(const Question& question);
  // These propagate the derivatives to dq_ and to the negatives' gradients. The second requires
  // uses_products(), and `first` is set for the first chunk.
  void backward_by_distances(size_t questions);
  void backward_by_products(size_t questions, bool first);
  void backward(const Question& question);
  // If scores are l2 distances, completes each negative's gradient by subtracting its embedding
  // times its entry in weight_sums_.
  void finish_negatives();
  void update_entities(const KgeBatch& batch, Latches& latches);
  bool uses_products() const {
    return shape_.match == KgeMatch::dot || shape_.match == KgeMatch::l2;
  }

  size_t negatives_ = 0;  // the number of distinct negatives, which have the first slots
  // Row strides (leading dimensions) of the matrices of embeddings, scores and relations.
  size_t ld_ = 0, ld_scores_ = 0, ld_relation_ = 0;
  KgeRows entities_{kKgeEntities}, relations_{kKgeRelations};
  std::vector<Slots> slots_;
  // By question, for the true answer (positive_*) and the given entity (start_*). A weight is the
  // loss's derivative with respect to a score.
  std::vector<float> positive_scores_, positive_weights_, start_scores_, start_weights_;
  // By question of a chunk. The negatives' scores are later replaced by their weights.
  Arena<float> q_, dq_, scores_, packed_q_;
  // The negatives' embeddings, as the columns of one matrix and as the rows of another.
  Arena<float> columns_, rows_;
  Arena<float> d_entities_, d_relations_;  // gradients, by slot
  // If scores are l2 distances: a copy of scores_ from before the weights replace them, the
  // negatives' squared lengths, and for each negative the sum of weight / distance over the
  // questions.
  std::vector<float> saved_scores_, squares_, weight_sums_;
};

}  // namespace hemiola
