// Scalar reference versions of the Gibbs sampling kernels, against which the tests check simd.cc.
#include "models/lda/kernels.h"

namespace hemiola {
namespace {

size_t draw_reference(const LdaMasses& m, const float* document, float rest, float u) {
  float sum = 0;
  for (size_t i = 0; i < m.n; ++i) {
    sum += (document[m.topics ? m.topics[i] : i] + m.alpha[i]) * m.weight[i];
    m.scratch[i] = sum;
  }
  size_t i = 0;
  while (i < m.n && m.scratch[i] <= u * (sum + rest)) ++i;
  return i;
}

void weigh_reference(float* weight, const float* word, float beta, const float* per_token,
                     size_t n) {
  for (size_t k = 0; k < n; ++k) weight[k] = (word[k] + beta) * per_token[k];
}

}  // namespace

constinit const LdaKernels LdaKernels::plain = {draw_reference, weigh_reference};

}  // namespace hemiola
