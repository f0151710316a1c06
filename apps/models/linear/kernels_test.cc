#include "models/linear/kernels.h"

#include <gtest/gtest.h>

#include <cmath>
#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/kernels/simd_for_test.h"

namespace hemiola {
namespace {

struct LinearKernelState {
  static constexpr size_t kRows = 200, kStride = 2;
  LinearStep step;
  std::vector<float> rows, value, penalty;
  std::vector<unsigned> index;
  std::vector<float*> at;
  std::vector<float> buffer;
  LinearEntries entries;

  LinearKernelState(size_t n, const LinearStep& s) : step(s) {
    Random random(n);
    for (size_t i = 0; i < kRows * kStride; ++i) {
      rows.push_back(static_cast<float>(i % 2 ? random.uniform(1, 4) : random.uniform(-1, 1)));
    }
    for (size_t i = 0; i < kRows; ++i) at.push_back(rows.data() + i * kStride);
    for (unsigned i = 0; i < n; ++i) {
      index.push_back(2 * i + static_cast<unsigned>(random.below(2)));
      value.push_back(static_cast<float>(random.uniform(-2, 2)));
      penalty.push_back(static_cast<float>(random.uniform(1, 3)));
    }
    const size_t padded_length = (n + kLinearPadding) / kLinearPadding * kLinearPadding;
    buffer.assign(6 * padded_length, 7);
    float* b = buffer.data();
    entries = {b,
               b + padded_length,
               b + 2 * padded_length,
               b + 3 * padded_length,
               b + 4 * padded_length,
               b + 5 * padded_length};
  }

  float run(const LinearKernels& k, bool ones, bool by_pointer, float slope) {
    const LinearExample example{index.data(), ones ? nullptr : value.data(), penalty.data(),
                                index.size(), rows.data() + (kRows - 1) * kStride};
    const RowPlaces places =
        by_pointer ? RowPlaces{at.data()} : RowPlaces{nullptr, rows.data(), kStride};
    k.prefetch(index.data(), index.size(), places);
    const float score = k.read_and_score(example, places, step, entries);
    k.compute_update(index.size(), slope, step, entries);
    k.write_back(example, places, step, entries);
    return score;
  }
};

class LinearKernelsTest : public test::SimdTest {};

TEST_P(LinearKernelsTest, A_step_agrees_with_the_plain_reference_kernel) {
  for (size_t n = 0; n < 70; ++n) {
    for (const int variant : {0, 1, 2, 3, 4, 5, 6, 7, 9, 11, 13, 15}) {
      SCOPED_TRACE(testing::Message() << n << " entries, variant " << variant);
      LinearStep step{(variant & 1) != 0, 0.3f};
      if (variant & 2) step.l1 = 0.2f, step.l2 = 0.1f;
      step.implicit = variant & 8;
      LinearKernelState got(n, step), want(n, step), via_pointers(n, step);
      const bool ones = variant & 4;
      EXPECT_NEAR(got.run(kernels_for<LinearKernels>(GetParam()), ones, false, 0.7f),
                  want.run(LinearKernels::plain, ones, false, 0.7f), 1e-4);
      via_pointers.run(kernels_for<LinearKernels>(GetParam()), ones, true, 0.7f);
      EXPECT_EQ(got.rows, via_pointers.rows);
      for (size_t i = 0; i < got.rows.size(); ++i) ASSERT_NEAR(got.rows[i], want.rows[i], 1e-5);
    }
  }
}

// Without penalties, a step changes each weight by -rate times the gradient of the loss.
TEST_P(LinearKernelsTest, A_step_goes_down_the_gradient_that_finite_differences_find) {
  LinearKernelState state(5, {false, 1e-3f});
  const std::vector<float> before = state.rows;
  const auto loss = [&](size_t changed, double by) {
    double score = before[(LinearKernelState::kRows - 1) * 2] + (changed == 5 ? by : 0);
    for (size_t i = 0; i < 5; ++i) {
      score += state.value[i] * (before[2 * state.index[i]] + (changed == i ? by : 0));
    }
    return std::log1p(std::exp(-score));
  };
  const double score = std::log(1 / std::expm1(loss(9, 0)));
  state.run(kernels_for<LinearKernels>(GetParam()), false, false,
            static_cast<float>(-1 / (1 + std::exp(score))));
  for (size_t i = 0; i <= 5; ++i) {
    const size_t row = i < 5 ? state.index[i] : LinearKernelState::kRows - 1;
    const double gradient = (loss(i, 1e-5) - loss(i, -1e-5)) / 2e-5;
    EXPECT_NEAR((state.rows[2 * row] - before[2 * row]) / -1e-3, gradient, 1e-3);
  }
}

TEST_P(LinearKernelsTest, An_implicit_step_shrinks_the_error_of_an_example_of_any_length) {
  for (size_t n = 0; n < 70; ++n) {
    LinearKernelState state(n, {.adagrad = true, .rate = 0.5f, .implicit = true});
    const auto step = [&](float error) {
      return state.run(kernels_for<LinearKernels>(GetParam()), false, false, error);
    };
    const float label = step(1) - 1, error = step(0) - label;
    EXPECT_GT(error, 0) << n;
    EXPECT_LT(error, 1) << n;
  }
}

HEMIOLA_FOR_EVERY_SIMD(LinearKernelsTest);

}  // namespace
}  // namespace hemiola
