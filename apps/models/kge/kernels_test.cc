#include "models/kge/kernels.h"

#include <gtest/gtest.h>

#include <cmath>
#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/kernels/simd_for_test.h"
#include "models/kernels_for_test.h"

namespace hemiola {
namespace {

constexpr size_t kWidest = 32;  // columns in a panel, at most
size_t panels(size_t n) { return (n + kWidest - 1) / kWidest * kWidest; }

class KgeKernelsTest : public test::SimdTest {
 protected:
  const KgeKernels& fast() const { return kernels_for<KgeKernels>(GetParam()); }
};

constexpr KgeMatch kMatches[] = {KgeMatch::dot, KgeMatch::l1, KgeMatch::l2, KgeMatch::moduli};

// a times b, with b packed from columns, and a' times b', with b packed from rows.
Floats products(const KgeKernels& kernels, size_t m, size_t k, size_t n, bool add) {
  const Floats a = floats(m * k, 1), b = floats(n * k, 2);
  std::vector<float*> columns;
  for (size_t j = 0; j < n; ++j) columns.push_back(const_cast<float*>(b.data()) + j * k);
  Floats packed(panels(n) * k), c(m * panels(n), 0.5f), out;
  kernels.pack_columns({columns.data()}, n, k, packed.data());
  kernels.multiply(a.data(), k, 1, m, k, packed.data(), n, c.data(), panels(n), add);
  for (size_t i = 0; i < m; ++i) {
    out.insert(out.end(), c.begin() + i * panels(n), c.begin() + i * panels(n) + n);
  }
  kernels.pack_rows({nullptr, const_cast<float*>(b.data()), n}, k, n, packed.data());
  kernels.multiply(a.data(), 1, m, m, k, packed.data(), n, c.data(), panels(n), add);
  for (size_t i = 0; i < m; ++i) {
    out.insert(out.end(), c.begin() + i * panels(n), c.begin() + i * panels(n) + n);
  }
  return out;
}

TEST_P(KgeKernelsTest, Matrix_products_match_the_reference) {
  for (const size_t m : {1, 3, 6, 12, 23}) {
    for (const size_t k : {1, 7, 64, 1030}) {
      for (const size_t n : {1, 5, 32, 33, 70}) {
        SCOPED_TRACE(testing::Message() << m << " x " << k << " x " << n);
        for (const bool add : {false, true}) {
          expect_near(products(fast(), m, k, n, add), products(KgeKernels::plain, m, k, n, add),
                      1e-4);
        }
      }
    }
  }
}

Floats distances(const KgeKernels& kernels, KgeMatch match, const Floats& q, size_t m, size_t k,
                 const Floats& e, size_t n) {
  Floats packed(panels(n) * k), scores(m * panels(n)), out;
  kernels.pack_columns({nullptr, const_cast<float*>(e.data()), k}, n, k, packed.data());
  if (match == KgeMatch::dot) {
    kernels.multiply(q.data(), k, 1, m, k, packed.data(), n, scores.data(), panels(n), false);
  } else {
    kernels.distances(match, q.data(), k, m, k, packed.data(), n, scores.data(), panels(n));
  }
  for (size_t i = 0; i < m; ++i) {
    out.insert(out.end(), scores.begin() + i * panels(n), scores.begin() + i * panels(n) + n);
  }
  return out;
}

TEST_P(KgeKernelsTest, Distances_match_the_reference) {
  for (const KgeMatch match : {KgeMatch::l1, KgeMatch::moduli}) {
    for (const size_t m : {1, 4, 13}) {
      for (const size_t n : {1, 33, 64}) {
        const Floats q = floats(m * 10, 3), e = floats(n * 10, 4);
        expect_near(distances(fast(), match, q, m, 10, e, n),
                    distances(KgeKernels::plain, match, q, m, 10, e, n), 1e-5);
      }
    }
  }
}

TEST_P(KgeKernelsTest, A_score_is_bitwise_identical_at_any_position_in_the_batch) {
  const size_t m = 17, k = 40, n = 71;
  const Floats q = floats(m * k, 5), e = floats(n * k, 6);
  for (const KgeMatch match : {KgeMatch::dot, KgeMatch::l1, KgeMatch::moduli}) {
    const Floats all = distances(fast(), match, q, m, k, e, n);
    for (size_t i = 0; i < m; ++i) {
      for (size_t j = 0; j < n; j += 5) {
        const Floats one_q(q.begin() + i * k, q.begin() + (i + 1) * k);
        const Floats one_e(e.begin() + j * k, e.begin() + (j + 1) * k);
        ASSERT_EQ(distances(fast(), match, one_q, 1, k, one_e, 1)[0], all[i * n + j]);
      }
    }
  }
}

TEST_P(KgeKernelsTest, Gradients_of_distances_match_the_reference) {
  for (const KgeMatch match : {KgeMatch::l1, KgeMatch::moduli}) {
    for (const size_t k : {2, 10, 48, 70}) {
      const size_t m = 6, n = 9;
      const Floats q = floats(m * k, 7), e = floats(n * k, 8), w = floats(m * n, 9);
      Floats dq[2], de[2];
      for (const int variant : {0, 1}) {
        dq[variant] = floats(m * k, 10), de[variant] = floats(n * k, 11);
        (variant == 0 ? fast() : KgeKernels::plain)
            .distance_gradients(match, q.data(), k, m, k, e.data(), k, n, w.data(), n,
                                dq[variant].data(), de[variant].data());
      }
      expect_near(dq[0], dq[1], 2e-3);  // some square roots have only 11 bits of precision
      expect_near(de[0], de[1], 2e-3);
    }
  }
}

TEST_P(KgeKernelsTest, Scores_and_gradients_for_a_single_question_match_the_reference) {
  for (const KgeMatch match : kMatches) {
    for (const size_t k : {2, 6, 16, 34, 100, 256}) {
      SCOPED_TRACE(testing::Message() << static_cast<int>(match) << " of " << k);
      const size_t n = 7;
      const Floats q = floats(k, 12), e = floats(n * k, 13);
      const RowPlaces rows{nullptr, const_cast<float*>(e.data()), k};
      Floats scores[2] = {Floats(n), Floats(n)}, dq[2], de[2];
      for (const int variant : {1, 0}) {
        const KgeKernels& kernels = variant == 0 ? fast() : KgeKernels::plain;
        kernels.match(match, q.data(), rows, n, k, scores[variant].data());
        dq[variant] = floats(k, 14), de[variant] = floats(k, 15);
        kernels.match_gradient(match, q.data(), e.data(), k, scores[1][0], 0.7f, dq[variant].data(),
                               de[variant].data());
      }
      expect_near(scores[0], scores[1], 1e-5);
      expect_near(dq[0], dq[1], 1e-5);
      expect_near(de[0], de[1], 1e-5);
      Floats dots(n), squares(n), w[2] = {floats(n, 16), floats(n, 16)};
      KgeKernels::plain.match(KgeMatch::dot, q.data(), rows, n, k, dots.data());
      for (size_t j = 0; j < n; ++j) {
        const float* row = e.data() + j * k;
        KgeKernels::plain.match(KgeMatch::dot, row, {nullptr, const_cast<float*>(row)}, 1, k,
                                &squares[j]);
      }
      if (match != KgeMatch::l2) continue;
      float square = 0;
      KgeKernels::plain.match(KgeMatch::dot, q.data(), {nullptr, const_cast<float*>(q.data())}, 1,
                              k, &square);
      fast().l2_scores_from_dots(dots.data(), n, square, squares.data());
      expect_near(dots, scores[1], 1e-4);
      const float sum = fast().divide_by_distance(w[0].data(), scores[1].data(), n);
      EXPECT_NEAR(sum, KgeKernels::plain.divide_by_distance(w[1].data(), scores[1].data(), n),
                  1e-5);
      expect_near(w[0], w[1], 1e-5);
    }
  }
}

TEST_P(KgeKernelsTest, Losses_and_their_gradients_match_the_reference) {
  using Loss = float (*KgeKernels::*)(float*, size_t, float*, const KgeLossStep&);
  for (const Loss loss :
       {&KgeKernels::softmax, &KgeKernels::logistic, &KgeKernels::self_adversarial}) {
    for (const size_t n : {1, 2, 10, 37, 100}) {
      for (const double spread : {0.1, 3.0, 60.0}) {
        for (const float temperature : {0.0f, 0.5f, 2.0f}) {
          Floats got = floats(n, n, -spread, spread), want = got;
          if (n > 9) got[3] = want[3] = kKgeNoScore;
          float positive[2] = {0.4f, 0.4f};
          const KgeLossStep step{2, temperature};
          const float a = (fast().*loss)(got.data(), n, &positive[0], step);
          const float b = (KgeKernels::plain.*loss)(want.data(), n, &positive[1], step);
          ASSERT_NEAR(a, b, 1e-4 * (1 + std::abs(b)));
          ASSERT_NEAR(positive[0], positive[1], 1e-5);
          expect_near(got, want, 3e-5);
          if (n > 9) {
            ASSERT_EQ(got[3], 0);
          }
        }
      }
    }
  }
}

TEST_P(KgeKernelsTest, Elementwise_products_cosines_and_sines_match_the_reference) {
  for (const size_t n : {1, 4, 13, 16, 100}) {
    const Floats a = floats(2 * n, 17), b = floats(2 * n, 18);
    for (const bool conjugate : {false, true}) {
      for (const bool add : {false, true}) {
        Floats got = floats(2 * n, 19), want = got;
        fast().complex_product(got.data(), a.data(), b.data(), n, conjugate, add);
        KgeKernels::plain.complex_product(want.data(), a.data(), b.data(), n, conjugate, add);
        expect_near(got, want, 1e-6);
        fast().product(got.data(), a.data(), b.data(), n, add);
        KgeKernels::plain.product(want.data(), a.data(), b.data(), n, add);
        expect_near(got, want, 1e-6);
      }
    }
    const Floats phases = floats(n, 20, -40, 40);
    Floats got(2 * n), want(2 * n);
    fast().cos_sin(got.data(), phases.data(), n);
    KgeKernels::plain.cos_sin(want.data(), phases.data(), n);
    expect_near(got, want, 1e-5);
  }
}

TEST_P(KgeKernelsTest, Optimiser_updates_match_the_reference) {
  for (const size_t n : {2, 14, 16, 50, 256}) {
    for (int variant = 0; variant < 16; ++variant) {
      KgeUpdate step;
      step.values = n;
      step.adagrad = variant & 1, step.by_row = variant & 2, step.complex = variant & 4;
      step.rate = 0.3f;
      if (variant & 8) step.l2 = 0.2f, step.n3 = 0.1f;
      Floats row = floats(2 * n, 21, 0.1, 1), reference_row = row, g = floats(n, 22),
             reference_g = g;
      fast().update(row.data(), g.data(), step);
      KgeKernels::plain.update(reference_row.data(), reference_g.data(), step);
      expect_near(row, reference_row, 1e-5);
    }
  }
}

TEST_P(KgeKernelsTest, A_zero_gradient_leaves_a_row_unchanged_under_AdaGrad) {
  Floats row(64), g(32);
  for (size_t i = 0; i < 32; ++i) row[i] = 0.5f;
  const Floats before = row;
  KgeUpdate step;
  step.values = 32, step.adagrad = true, step.rate = 1;
  fast().update(row.data(), g.data(), step);
  EXPECT_EQ(row, before);
  step.by_row = true;
  fast().update(row.data(), g.data(), step);
  EXPECT_EQ(row, before);
}

TEST_P(KgeKernelsTest, Scores_above_and_equal_to_a_given_score_are_counted) {
  for (const size_t n : {1, 15, 64, 1001}) {
    Floats scores = floats(n, 23);
    for (size_t j = 0; j < n; j += 3) scores[j] = scores[0];
    size_t got[2], want[2];
    fast().count(scores.data(), n, scores[0], &got[0], &got[1]);
    KgeKernels::plain.count(scores.data(), n, scores[0], &want[0], &want[1]);
    EXPECT_EQ(got[0], want[0]);
    EXPECT_EQ(got[1], want[1]);
    EXPECT_EQ(want[1], (n + 2) / 3);
  }
}

HEMIOLA_FOR_EVERY_SIMD(KgeKernelsTest);

}  // namespace
}  // namespace hemiola
