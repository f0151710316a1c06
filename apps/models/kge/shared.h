// The trainer for KgeSharing::shared, in which all questions of a batch, such as (head, relation,
// ?), have the same negatives (randomly drawn wrong answers). Scores and gradients are then matrix
// products, and each row is updated once in a batch.
#pragma once

#include "hemiola/core/memory/arena.h"
#include "models/kge/batch.h"

namespace hemiola {

class KgeShared : public KgeTrainer {
 public:
  using KgeTrainer::KgeTrainer;
  double train(const KgeBatch& batch, Parameters& params) override;

 private:
  struct Slots {
    uint32_t head = 0, tail = 0;
    uint32_t relation[2] = {};  // by side

    uint32_t from(KgeSide side) const { return side == KgeSide::tail ? head : tail; }
    uint32_t answer(KgeSide side) const { return side == KgeSide::tail ? tail : head; }
  };
  // A question of the current chunk, with its row in the matrices.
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
  void ask(const Question& question);
  void score(size_t questions);
  double loss_gradients(const Question& question);
  void backward_by_distances(size_t questions);
  void backward_by_products(size_t questions, bool first);
  void backward(const Question& question);
  void finish_negatives();
  void update_entities(const KgeBatch& batch, Latches& latches);
  bool uses_products() const {
    return shape_.match == KgeMatch::dot || shape_.match == KgeMatch::l2;
  }

  size_t negatives_ = 0;  // they have the first slots
  size_t ld_ = 0, ld_scores_ = 0, ld_relation_ = 0;
  KgeRows entities_{kKgeEntities}, relations_{kKgeRelations};
  std::vector<Slots> slots_;
  std::vector<float> positive_scores_, positive_weights_, start_scores_, start_weights_;
  // For each question of a chunk: the question, its gradient, and the scores of negatives, later
  // replaced by the loss's gradients.
  Arena<float> q_, dq_, scores_, packed_q_;
  // The negatives, as columns and as rows.
  Arena<float> columns_, rows_;
  Arena<float> d_entities_, d_relations_;  // by slot
  // For l2: the original scores, the negatives' squared lengths, and the sums of their weights.
  std::vector<float> kept_, squares_, weight_sums_;
};

}  // namespace hemiola
