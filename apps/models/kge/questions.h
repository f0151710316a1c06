// In knowledge-graph embeddings (kge.h), a *question* is a query such as (head, relation, ?).
// KgeQuestions computes the question's vector, which is later compared with the embeddings of
// candidate answers, from the rows (embeddings) of its entity and its relation. It also propagates
// the vector's gradient back to these two rows. The formula depends on the *scorer*, such as
// TransE, RotatE or RESCAL.
#pragma once

#include "models/kge/kernels.h"
#include "models/kge/shape.h"

namespace hemiola {

// All `relation` arguments are in *expanded form*, which expand_relation() computes from the
// relation's stored row. The two differ only under RotatE, where each stored angle becomes a
// complex number.
class KgeQuestions {
 public:
  // `shape` gives the scorer and the sizes of the embeddings, and `kernels` the vectorised loops.
  KgeQuestions(const KgeShape& shape, const KgeKernels& kernels)
      : shape_(shape), kernels_(kernels) {}

  // Computes the question vector q. `side` says whether the question asks for the tail or for the
  // head. `from` is the row of the entity that is given: the head if the tail is asked for, and
  // vice versa.
  void compute_vector(KgeSide side, const float* from, const float* relation, float* q) const;
  // Given dq, the gradient of q, adds to the gradients of `from` and of the expanded relation.
  void backward(KgeSide side, const float* from, const float* relation, const float* dq,
                float* d_from, float* d_relation) const;

  // Whether the expanded form differs from the stored row.
  bool needs_expansion() const { return shape_.scorer == KgeScorer::rotate; }
  void expand_relation(const float* row, float* relation) const;
  // Converts the gradient of an expanded relation into that of its stored row; `d_row` and
  // `d_relation` may point to the same memory.
  void relation_row_gradient(const float* relation, const float* d_relation, float* d_row) const;

 private:
  // Whether the relation is applied from head to tail. With the option KgeShape::reciprocal, that
  // is also so for questions about heads, because each relation has a separate row for its inverse.
  bool forward(KgeSide side) const { return side == KgeSide::tail || shape_.reciprocal; }
  void rescal_backward(bool forward, const float* from, const float* relation, const float* dq,
                       float* d_from, float* d_relation) const;

  const KgeShape& shape_;
  const KgeKernels& kernels_;
};

}  // namespace hemiola
