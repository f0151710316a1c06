// Trains knowledge graph embeddings in the mode KgeSharing::shared, in which all questions of a
// batch, such as (head, relation, ?), have the same negatives (randomly drawn wrong answers).
// Scores and gradients are then matrix products, and each row is updated once in a batch.
#pragma once

#include "hemiola/core/memory/arena.h"
#include "models/kge/batch.h"

namespace hemiola {

class KgeShared : public KgeTrainer {
 public:
  using KgeTrainer::KgeTrainer;
  double train(const KgeBatch& batch, Parameters& params) override;

 private:
  // The *slots* of a triple, which are the indices of its rows in entities_ and relations_. A
  // triple gives two questions, and the *side* of a question is the entity that it asks for: the
  // tail (index 0) or the head (index 1).
  struct Slots {
    uint32_t head = 0, tail = 0;
    uint32_t relation[2] = {};  // by side

    uint32_t from(KgeSide side) const { return side == KgeSide::tail ? head : tail; }
    uint32_t answer(KgeSide side) const { return side == KgeSide::tail ? tail : head; }
  };
  // A question of the current *chunk*, the part of the batch that is computed at once. `row` is its
  // row in the matrices below, and `seed` is for dropout.
  struct Question {
    const Slots& slots;
    KgeSide side;
    size_t row;
    unsigned seed;
  };

  template <class Use>
  void for_questions(const KgeBatch& batch, size_t first, size_t count, Use use);
  // Assigns slots to the rows of the batch.
  void find_rows(const KgeBatch& batch);
  void allocate_buffers();
  // Copies the negatives' embeddings to columns_ and rows_.
  void pack_negatives();
  double train_chunk(const KgeBatch& batch, size_t first, size_t count);
  // Computes the question's vector in q_.
  void ask(const Question& question);
  void score(size_t questions);
  // Returns the question's loss, and replaces its scores by the loss's derivatives.
  double loss_gradients(const Question& question);
  // Two ways to propagate these derivatives to dq_ and to the negatives' gradients; uses_products()
  // selects one. `first` is set for the first chunk.
  void backward_by_distances(size_t questions);
  void backward_by_products(size_t questions, bool first);
  // Computes the gradients of the question's own entities and relation.
  void backward(const Question& question);
  // If scores are l2 distances, adds the term of the negatives' gradients that is not a matrix
  // product.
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
  // By question: the scores of the right answer and of the entity that the question starts from,
  // which serves as one more negative. A *weight* is the loss's derivative with respect to a score.
  std::vector<float> positive_scores_, positive_weights_, start_scores_, start_weights_;
  // For each question of a chunk: its vector, that vector's gradient, and the negatives' scores,
  // which are later replaced by their weights. packed_q_ is q_ in the layout for the matrix
  // product.
  Arena<float> q_, dq_, scores_, packed_q_;
  // The negatives, as columns and as rows.
  Arena<float> columns_, rows_;
  Arena<float> d_entities_, d_relations_;  // gradients, by slot
  // If scores are l2 distances: the original scores, the negatives' squared lengths, and the sums
  // of their weights.
  std::vector<float> kept_, squares_, weight_sums_;
};

}  // namespace hemiola
