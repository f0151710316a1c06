// The inner loops of knowledge-graph embeddings, for each instruction set. q is the vector of a
// question (kge.h), and e the embedding of an answer. Rows of complex numbers have all real parts
// first, then all imaginary parts.
//
// This header must not have inline functions, because the linker might keep a copy with
// instructions that the machine lacks.
#pragma once

#include "hemiola/unstable/kernels/row_places.h"

namespace hemiola {

enum class KgeMatch : unsigned char {
  dot,     // q . e
  l1,      // -sum |q - e|
  l2,      // -sqrt(sum (q - e)^2)
  moduli,  // -sum |q - e|, where the elements of q and e are complex numbers
};

// Only the loss self_adversarial uses these.
struct KgeLossStep {
  float margin = 0;       // is added to a score before the sigmoid
  float temperature = 0;  // the negatives are weighted by softmax(temperature * score)
};

struct KgeUpdate {
  size_t values = 0;  // the row's floats, without AdaGrad's state, which follows them
  bool adagrad = false;
  bool by_row = false;   // AdaGrad keeps one accumulator for the row, not one for each value
  bool complex = false;  // for the N3 penalty: the values are complex numbers
  float rate = 0;
  // The weights of the penalties, multiplied by how often the row occurs in the batch.
  float l2 = 0;
  float n3 = 0;
};

// `ld` is a row stride in floats. A packed k x n matrix is cut into panels of `panel` columns, each
// with its k rows one after the other. The last panel is padded with zeros.
struct KgeKernels {
  // `plain` is the scalar reference for tests. `baseline` runs on every supported processor.
  static const KgeKernels plain, baseline, avx2, avx512;

  size_t panel = 0;

  // Packs n rows of k floats as the columns of a k x n matrix.
  void (*pack_columns)(const RowPlaces& rows, size_t n, size_t k, float* packed) = nullptr;
  // Packs k rows of n floats as a k x n matrix.
  void (*pack_rows)(const RowPlaces& rows, size_t k, size_t n, float* packed) = nullptr;

  // c = a b, or c += a b with `add`; a is m x k, and b is the k x n matrix `packed`. Element (i, j)
  // of a is a[i * row_step + j * k_step]. The kernel writes whole panels of c, so the rows of c
  // need room for n rounded up to a multiple of `panel`. The same row of a and column of b give a
  // bitwise identical value of c, whatever their positions and whatever m and n are.
  void (*multiply)(const float* a, size_t row_step, size_t k_step, size_t m, size_t k,
                   const float* packed, size_t n, float* c, size_t ld, bool add) = nullptr;
  // Scores of n answers, packed as columns, to m questions of k floats. For l1 and moduli only.
  // Writes whole panels. The same question and answer give a bitwise identical score, whatever
  // their positions and whatever m and n are.
  void (*distances)(KgeMatch match, const float* q, size_t ld_q, size_t m, size_t k,
                    const float* packed, size_t n, float* scores, size_t ld) = nullptr;
  // w(i, j) is the loss's derivative with respect to the score of answer j to question i. Adds the
  // gradients to dq and de, which are laid out like q and e. For l1 and moduli only.
  void (*distance_gradients)(KgeMatch match, const float* q, size_t ld_q, size_t m, size_t k,
                             const float* e, size_t ld_e, size_t n, const float* w, size_t ld_w,
                             float* dq, float* de) = nullptr;

  // Scores of n answers to one question; each is a row of k floats.
  void (*match)(KgeMatch match, const float* q, const RowPlaces& rows, size_t n, size_t k,
                float* scores) = nullptr;
  // Adds w times the gradients of one score to dq and de.
  void (*match_gradient)(KgeMatch match, const float* q, const float* e, size_t k, float score,
                         float w, float* dq, float* de) = nullptr;

  // For l2: replaces the answers' dot products with q, which are in `scores`, by their scores.
  // `q_square` and `squares` are the squared lengths of q and of the answers.
  void (*l2_scores_from_dots)(float* scores, size_t n, float q_square,
                              const float* squares) = nullptr;
  // For l2: divides each w[j], the loss's derivative with respect to scores[j], by the distance
  // -scores[j]. Returns the sum of the quotients.
  float (*divide_by_distance)(float* w, const float* scores, size_t n) = nullptr;

  // Each returns the loss of one question, and replaces the negatives' `scores` and `*positive` by
  // the loss's derivatives. A score of kKgeNoScore is skipped, and becomes 0. REQUIRES: n > 0.
  float (*softmax)(float* scores, size_t n, float* positive, const KgeLossStep& step) = nullptr;
  float (*logistic)(float* scores, size_t n, float* positive, const KgeLossStep& step) = nullptr;
  float (*self_adversarial)(float* scores, size_t n, float* positive,
                            const KgeLossStep& step) = nullptr;

  // The element-wise product out = a b for n complex numbers, or out += a b with `add`. With
  // `conjugate` it uses the complex conjugate of b.
  void (*complex_product)(float* out, const float* a, const float* b, size_t n, bool conjugate,
                          bool add) = nullptr;
  // The same for real numbers.
  void (*product)(float* out, const float* a, const float* b, size_t n, bool add) = nullptr;
  // Writes the cosines of the n angles in `phases` to `out`, followed by their sines.
  void (*cos_sin)(float* out, const float* phases, size_t n) = nullptr;

  // An optimiser step with the gradient g plus that of the penalties. It overwrites g.
  void (*update)(float* row, float* g, const KgeUpdate& step) = nullptr;

  void (*count)(const float* scores, size_t n, float threshold, size_t* above,
                size_t* equal) = nullptr;

  void (*prefetch)(const float* row, size_t n) = nullptr;
};

inline constexpr float kKgeNoScore = -1e30f;

}  // namespace hemiola
