// Computes the vector of a question (kge.h) from the rows of its entity and its relation, and
// propagates the vector's gradient back to them.
#pragma once

#include "models/kge/kernels.h"
#include "models/kge/shape.h"

namespace hemiola {

// All `relation` arguments are in *expanded form*. It differs from the stored row only under
// RotatE, where each angle becomes a complex number.
class KgeQuestions {
 public:
  KgeQuestions(const KgeShape& shape, const KgeKernels& kernels)
      : shape_(shape), kernels_(kernels) {}

  // `side` is the entity that is asked for, and `from` is the row of the other one.
  void compute_vector(KgeSide side, const float* from, const float* relation, float* q) const;
  // Given dq, the gradient of q, adds to the gradients of `from` and of the expanded relation.
  void backward(KgeSide side, const float* from, const float* relation, const float* dq,
                float* d_from, float* d_relation) const;

  bool needs_expansion() const { return shape_.scorer == KgeScorer::rotate; }
  void expand_relation(const float* row, float* relation) const;
  // Converts the gradient of an expanded relation into that of its stored row; `d_row` and
  // `d_relation` may point to the same memory.
  void relation_row_gradient(const float* relation, const float* d_relation, float* d_row) const;

 private:
  // Whether the relation is applied from head to tail.
  bool forward(KgeSide side) const { return side == KgeSide::tail || shape_.reciprocal; }
  void rescal_backward(bool forward, const float* from, const float* relation, const float* dq,
                       float* d_from, float* d_relation) const;

  const KgeShape& shape_;
  const KgeKernels& kernels_;
};

}  // namespace hemiola
