// Scalar reference versions of the knowledge-graph kernels, against which the tests check simd.cc.
#include <algorithm>
#include <cmath>
#include <vector>

#include "models/kge/kernels.h"

namespace hemiola {
namespace {

constexpr size_t kPanel = 4;

// The index of row r, column j in a packed matrix with k rows.
size_t packed_index(size_t k, size_t r, size_t j) {
  return j / kPanel * k * kPanel + r * kPanel + j % kPanel;
}

size_t round_up_to_panels(size_t n) { return (n + kPanel - 1) / kPanel * kPanel; }

void pack_columns(const RowPlaces& rows, size_t n, size_t k, float* packed) {
  for (size_t j = 0; j < round_up_to_panels(n); ++j) {
    for (size_t r = 0; r < k; ++r) packed[packed_index(k, r, j)] = j < n ? rows[j][r] : 0;
  }
}

void pack_rows(const RowPlaces& rows, size_t k, size_t n, float* packed) {
  for (size_t r = 0; r < k; ++r) {
    for (size_t j = 0; j < round_up_to_panels(n); ++j) {
      packed[packed_index(k, r, j)] = j < n ? rows[r][j] : 0;
    }
  }
}

void multiply(const float* a, size_t row_step, size_t k_step, size_t m, size_t k,
              const float* packed, size_t n, float* c, size_t ld, bool add) {
  for (size_t i = 0; i < m; ++i) {
    for (size_t j = 0; j < round_up_to_panels(n); ++j) {
      float sum = 0;
      for (size_t r = 0; r < k; ++r) {
        sum += a[i * row_step + r * k_step] * packed[packed_index(k, r, j)];
      }
      c[i * ld + j] = add ? c[i * ld + j] + sum : sum;
    }
  }
}

float modulus_of(double real, double imaginary) {
  return static_cast<float>(std::sqrt(real * real + imaginary * imaginary));
}

float score_of(KgeMatch match, const float* q, const float* e, size_t k) {
  float sum = 0;
  if (match == KgeMatch::moduli) {
    for (size_t c = 0; c < k / 2; ++c) sum += modulus_of(q[c] - e[c], q[k / 2 + c] - e[k / 2 + c]);
    return -sum;
  }
  for (size_t c = 0; c < k; ++c) {
    const float difference = q[c] - e[c];
    if (match == KgeMatch::dot) sum += q[c] * e[c];
    if (match == KgeMatch::l1) sum += std::abs(difference);
    if (match == KgeMatch::l2) sum += difference * difference;
  }
  if (match == KgeMatch::l2) return -std::sqrt(sum);
  return match == KgeMatch::l1 ? -sum : sum;
}

void distances(KgeMatch match, const float* q, size_t ld_q, size_t m, size_t k, const float* packed,
               size_t n, float* scores, size_t ld) {
  std::vector<float> e(k);
  for (size_t j = 0; j < round_up_to_panels(n); ++j) {
    for (size_t r = 0; r < k; ++r) e[r] = packed[packed_index(k, r, j)];
    for (size_t i = 0; i < m; ++i) scores[i * ld + j] = score_of(match, q + i * ld_q, e.data(), k);
  }
}

void match_rows(KgeMatch match, const float* q, const RowPlaces& rows, size_t n, size_t k,
                float* scores) {
  for (size_t j = 0; j < n; ++j) scores[j] = score_of(match, q, rows[j], k);
}

void match_gradient(KgeMatch match, const float* q, const float* e, size_t k, float score, float w,
                    float* dq, float* de) {
  for (size_t c = 0; c < k; ++c) {
    if (match == KgeMatch::dot) {
      dq[c] += w * e[c];
      de[c] += w * q[c];
      continue;
    }
    const float difference = q[c] - e[c];
    float length = -score;
    if (match == KgeMatch::l1) length = std::abs(difference);
    if (match == KgeMatch::moduli) {
      const size_t other = c < k / 2 ? c + k / 2 : c - k / 2;
      length = modulus_of(difference, q[other] - e[other]);
    }
    const float direction = length > 0 ? difference / length : 0;
    dq[c] -= w * direction;
    de[c] += w * direction;
  }
}

void distance_gradients(KgeMatch match, const float* q, size_t ld_q, size_t m, size_t k,
                        const float* e, size_t ld_e, size_t n, const float* w, size_t ld_w,
                        float* dq, float* de) {
  for (size_t i = 0; i < m; ++i) {
    for (size_t j = 0; j < n; ++j) {
      match_gradient(match, q + i * ld_q, e + j * ld_e, k, 0, w[i * ld_w + j], dq + i * ld_q,
                     de + j * ld_e);
    }
  }
}

void l2_scores_from_dots(float* scores, size_t n, float q_square, const float* squares) {
  for (size_t j = 0; j < n; ++j) {
    scores[j] = -std::sqrt(std::max(0.0f, q_square + squares[j] - 2 * scores[j]));
  }
}

float divide_by_distance(float* w, const float* scores, size_t n) {
  float sum = 0;
  for (size_t j = 0; j < n; ++j) sum += w[j] /= std::max(-scores[j], 1e-6f);
  return sum;
}

double sigmoid(double x) { return 1 / (1 + std::exp(-x)); }
double softplus(double x) { return std::max(x, 0.0) + std::log1p(std::exp(-std::abs(x))); }

// The terms exp(temperature * score - shift) and their sum. `shift` is the largest value of
// temperature * score, but at least `min_shift`. The term of a skipped negative (kKgeNoScore) is 0.
struct SoftmaxTerms {
  double shift;
  double sum = 0;
  std::vector<double> term;

  SoftmaxTerms(const float* scores, size_t n, double temperature, double min_shift)
      : shift(min_shift), term(n) {
    for (size_t j = 0; j < n; ++j) shift = std::max(shift, temperature * scores[j]);
    for (size_t j = 0; j < n; ++j) {
      term[j] = scores[j] == kKgeNoScore ? 0 : std::exp(temperature * scores[j] - shift);
      sum += term[j];
    }
  }
};

float softmax(float* scores, size_t n, float* positive, const KgeLossStep&) {
  const SoftmaxTerms terms(scores, n, 1, *positive);
  const double sum = terms.sum + std::exp(*positive - terms.shift);
  for (size_t j = 0; j < n; ++j) scores[j] = static_cast<float>(terms.term[j] / sum);
  const double loss = std::log(sum) + terms.shift - *positive;
  *positive = static_cast<float>(-terms.sum / sum);
  return static_cast<float>(loss);
}

float logistic(float* scores, size_t n, float* positive, const KgeLossStep&) {
  double loss = softplus(-*positive);
  *positive = static_cast<float>(-sigmoid(-*positive));
  for (size_t j = 0; j < n; ++j) {
    loss += softplus(scores[j]) / static_cast<double>(n);
    scores[j] = static_cast<float>(sigmoid(scores[j]) / static_cast<double>(n));
  }
  return static_cast<float>(loss);
}

float self_adversarial(float* scores, size_t n, float* positive, const KgeLossStep& step) {
  const SoftmaxTerms terms(scores, n, step.temperature, -1e300);
  double loss = softplus(-(step.margin + *positive));
  *positive = static_cast<float>(-sigmoid(-(step.margin + *positive)));
  for (size_t j = 0; j < n; ++j) {
    const double weight = terms.sum > 0 ? terms.term[j] / terms.sum : 0;
    loss += weight * softplus(step.margin + scores[j]);
    scores[j] = static_cast<float>(weight * sigmoid(step.margin + scores[j]));
  }
  return static_cast<float>(loss);
}

void complex_product(float* out, const float* a, const float* b, size_t n, bool conjugate,
                     bool add) {
  for (size_t c = 0; c < n; ++c) {
    const float imaginary = conjugate ? -b[n + c] : b[n + c];
    const float re = a[c] * b[c] - a[n + c] * imaginary;
    const float im = a[c] * imaginary + a[n + c] * b[c];
    out[c] = add ? out[c] + re : re;
    out[n + c] = add ? out[n + c] + im : im;
  }
}

void product(float* out, const float* a, const float* b, size_t n, bool add) {
  for (size_t c = 0; c < n; ++c) out[c] = add ? out[c] + a[c] * b[c] : a[c] * b[c];
}

void cos_sin(float* out, const float* phases, size_t n) {
  for (size_t c = 0; c < n; ++c) {
    out[c] = static_cast<float>(std::cos(static_cast<double>(phases[c])));
    out[n + c] = static_cast<float>(std::sin(static_cast<double>(phases[c])));
  }
}

void update(float* row, float* g, const KgeUpdate& step) {
  const size_t n = step.values;
  std::vector<float> modulus(n);
  for (size_t c = 0; c < n; ++c) {
    const size_t other = c < n / 2 ? c + n / 2 : c - n / 2;
    modulus[c] = step.complex ? modulus_of(row[c], row[other]) : std::abs(row[c]);
  }
  float squares = 0;
  for (size_t c = 0; c < n; ++c) {
    g[c] += 2 * step.l2 * row[c] + 3 * step.n3 * modulus[c] * row[c];
    squares += g[c] * g[c];
  }
  if (step.adagrad && step.by_row) row[n] += squares / static_cast<float>(n);
  for (size_t c = 0; c < n; ++c) {
    if (!step.adagrad) {
      row[c] -= step.rate * g[c];
      continue;
    }
    if (!step.by_row) row[n + c] += g[c] * g[c];
    const float sum = step.by_row ? row[n] : row[n + c];
    row[c] -= step.rate * g[c] / std::sqrt(sum + 1e-20f);
  }
}

void count(const float* scores, size_t n, float threshold, size_t* above, size_t* equal) {
  *above = *equal = 0;
  for (size_t j = 0; j < n; ++j) {
    *above += scores[j] > threshold;
    *equal += scores[j] == threshold;
  }
}

void prefetch(const float*, size_t) {}

constexpr KgeKernels kPlainKge = {kPanel,
                                  pack_columns,
                                  pack_rows,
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

constinit const KgeKernels KgeKernels::plain = kPlainKge;

}  // namespace hemiola
