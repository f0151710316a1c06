// Trains knowledge graph embeddings (KGE) with shared negatives (KgeSharing::shared). Each training
// triple (head, relation, tail) gives two *questions*, (head, relation, ?) and (?, relation, tail).
// All questions of a batch have the same *negatives*, which are randomly drawn entities that serve
// as wrong answers. Scores and gradients are then matrix products, and each *row* (the embedding of
// an entity or a relation) is updated once in a batch.
#pragma once

#include "hemiola/core/memory/arena.h"
#include "models/kge/batch.h"

namespace hemiola {

class KgeSharedTrainer : public KgeTrainer {
 public:
  using KgeTrainer::KgeTrainer;
  // Takes one optimiser step, and returns the sum of the batch's losses. `params` is the training
  // thread's interface to the stored embeddings.
  double train(const KgeBatch& batch, Parameters& params) override;

 private:
  // The *slots* of a triple, which are the indices of its rows in entities_ and relations_. The
  // *side* of a question is the entity that it asks for: the tail (index 0) or the head (index 1).
  struct Slots {
    uint32_t head = 0, tail = 0;
    uint32_t relation[2] = {};  // by side; they differ if the model has rows for inverse relations

    // The entity that the question gives, and the one that it asks for.
    uint32_t from(KgeSide side) const { return side == KgeSide::tail ? head : tail; }
    uint32_t answer(KgeSide side) const { return side == KgeSide::tail ? tail : head; }
  };
  // A question of the current *chunk*, the part of the batch that is computed at once. The member
  // `row` is the question's index in q_, dq_ and scores_, and `seed` is for dropout.
  struct Question {
    const Slots& slots;
    KgeSide side;
    size_t row;
    unsigned seed;
  };

  // Calls `use` with both questions of each of `count` triples, beginning with triple `first`.
  template <class Use>
  void for_questions(const KgeBatch& batch, size_t first, size_t count, Use use);
  // Assigns slots to the rows of the batch.
  void find_rows(const KgeBatch& batch);
  void allocate_buffers();
  // Copies the negatives' embeddings to columns_ and rows_.
  void pack_negatives();
  double train_chunk(const KgeBatch& batch, size_t first, size_t count);
  // Combines the question's given entity and relation into its query vector, against which the
  // possible answers are scored, and stores that in q_.
  void compute_vector(const Question& question);
  // Scores all negatives for each question of the chunk. `questions` is the number of questions.
  void score(size_t questions);
  // Returns the question's loss, and replaces its scores by the loss's derivatives.
  double loss_gradients(const Question& question);
  // Two ways to propagate these derivatives to dq_ and to the negatives' gradients: the second uses
  // matrix products and requires uses_products(), and the first is for the other scores, such as l1
  // distances. `first` is set for the first chunk.
  void backward_by_distances(size_t questions);
  void backward_by_products(size_t questions, bool first);
  // Computes the gradients of the head, the relation and the tail of the question's triple.
  void backward(const Question& question);
  // If scores are l2 distances, completes each negative's gradient by subtracting its embedding
  // times its entry in weight_sums_.
  void finish_negatives();
  // Applies the gradients. `latches` are the locks that protect rows from other threads.
  void update_entities(const KgeBatch& batch, Latches& latches);
  // Whether a score is a dot product or an l2 distance, both of which matrix products can compute.
  // shape_.match, from the base class, is the model's scoring function.
  bool uses_products() const {
    return shape_.match == KgeMatch::dot || shape_.match == KgeMatch::l2;
  }

  size_t negatives_ = 0;  // the number of distinct negatives, which have the first slots
  // Row strides (leading dimensions) of the matrices of embeddings, scores and relations.
  size_t ld_ = 0, ld_scores_ = 0, ld_relation_ = 0;
  // The batch's distinct rows from the table of entities and from the table of relations.
  KgeRows entities_{kKgeEntities}, relations_{kKgeRelations};
  std::vector<Slots> slots_;
  // By question: the scores and weights of the right answer (positive_*), and those of the entity
  // that the question gives (start_*), which serves as one more negative. A *weight* is the loss's
  // derivative with respect to a score.
  std::vector<float> positive_scores_, positive_weights_, start_scores_, start_weights_;
  // For each question of a chunk: its query vector, that vector's gradient, and the negatives'
  // scores, which are later replaced by their weights. packed_q_ is a copy of q_, rearranged for
  // the kernel that multiplies matrices.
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
