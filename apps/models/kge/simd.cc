// The SIMD implementations of the losses of knowledge-graph embeddings, which kge.h defines
// (KgeLoss). The other kernels are in simd_matrix.h and simd_rows.h.
#include "models/kge/simd_rows.h"

namespace hemiola {
namespace {

struct LargestPart {
  const float* x;
  float max_score;
  Floats<kWidth> lane_max = all<kWidth>(kKgeNoScore);

  template <size_t W>
  HEMIOLA_INLINE void run(size_t i) {
    const Floats<W> value = load<W>(x + i);
    if constexpr (W == kWidth) {
      lane_max = larger<W>(lane_max, value);
    } else {
      const float part_max = largest_of<W>(value);
      max_score = part_max > max_score ? part_max : max_score;
    }
  }
};

HEMIOLA_INLINE float largest(const float* x, size_t n, float max_score) {
  LargestPart part{x, max_score};
  sweep<kWidth>(n, 0, part);
  const float lane_max = largest_of<kWidth>(part.lane_max);
  return lane_max > part.max_score ? lane_max : part.max_score;
}

// Replaces each x by exp(temperature * x - shift), or by 0 if it is kKgeNoScore, and sums the
// results.
struct ExpPart {
  float* x;
  float temperature, shift;
  Total total;

  template <size_t W>
  HEMIOLA_INLINE void run(size_t i) {
    const Floats<W> value = load<W>(x + i), zero{};
    const Floats<W> e =
        value > 0.5f * kKgeNoScore ? exponential<W>(temperature * value - shift) : zero;
    store<W>(x + i, e);
    total.add<W>(e);
  }
};

struct ScalePart {
  float* x;
  float by;

  template <size_t W>
  HEMIOLA_INLINE void run(size_t i) {
    store<W>(x + i, by * load<W>(x + i));
  }
};

float softmax(float* scores, size_t n, float* positive, const KgeLossStep&) {
  const float shift = largest(scores, n, *positive);
  ExpPart part{scores, 1, shift, {}};
  sweep<kWidth>(n, 0, part);
  const float positive_term = __builtin_expf(*positive - shift), negative_terms = part.total.sum();
  ScalePart scale{scores, 1 / (positive_term + negative_terms)};
  sweep<kWidth>(n, 0, scale);
  const float loss = __builtin_logf(positive_term + negative_terms) + (shift - *positive);
  *positive = -negative_terms / (positive_term + negative_terms);
  return loss;
}

HEMIOLA_INLINE float positive_loss(float* positive, float margin) {
  const Softplus<1> loss(-(*positive + margin));
  *positive = -loss.slope;
  return loss.value;
}

struct LogisticPart {
  float* scores;
  float normaliser;
  Total total;

  template <size_t W>
  HEMIOLA_INLINE void run(size_t i) {
    const Softplus<W> loss(load<W>(scores + i));
    store<W>(scores + i, normaliser * loss.slope);
    total.add<W>(normaliser * loss.value);
  }
};

float logistic(float* scores, size_t n, float* positive, const KgeLossStep&) {
  const float loss = positive_loss(positive, 0);
  LogisticPart part{scores, 1 / static_cast<float>(n), {}};
  sweep<kWidth>(n, 0, part);
  return loss + part.total.sum();
}

// Sums exp(temperature * score - shift) over the negatives, which is needed to normalise their
// weights.
struct WeightPart {
  const float* scores;
  float temperature, shift;
  Total total;

  template <size_t W>
  HEMIOLA_INLINE void run(size_t i) {
    const Floats<W> value = load<W>(scores + i), zero{};
    total.add<W>(value > 0.5f * kKgeNoScore ? exponential<W>(temperature * value - shift) : zero);
  }
};

struct AdversarialPart {
  float* scores;
  float temperature, shift, normaliser, margin;
  Total total;

  template <size_t W>
  HEMIOLA_INLINE void run(size_t i) {
    const Floats<W> value = load<W>(scores + i), zero{};
    const Floats<W> weight = value > 0.5f * kKgeNoScore
                                 ? normaliser * exponential<W>(temperature * value - shift)
                                 : zero;
    const Softplus<W> loss(value + margin);
    store<W>(scores + i, weight * loss.slope);
    total.add<W>(weight * loss.value);
  }
};

float self_adversarial(float* scores, size_t n, float* positive, const KgeLossStep& step) {
  const float shift = step.temperature * largest(scores, n, kKgeNoScore);
  WeightPart weights{scores, step.temperature, shift, {}};
  sweep<kWidth>(n, 0, weights);
  const float sum = weights.total.sum();
  const float loss = positive_loss(positive, step.margin);
  AdversarialPart part{scores, step.temperature, shift, sum > 0 ? 1 / sum : 0, step.margin, {}};
  sweep<kWidth>(n, 0, part);
  return loss + part.total.sum();
}

constexpr KgeKernels kKernels = {kPanel,
                                 pack_columns,
                                 Matrix::pack_rows,
                                 multiply,
                                 distances,
                                 distance_gradients,
                                 match_rows,
                                 match_gradient,
                                 l2_scores_from_dots,
                                 divide_by_distance,
                                 softmax,
                                 logistic,
                                 self_adversarial,
                                 complex_product,
                                 product,
                                 cos_sin,
                                 update,
                                 count,
                                 prefetch};

}  // namespace

constinit const KgeKernels KgeKernels::HEMIOLA_SIMD = kKernels;

}  // namespace hemiola
