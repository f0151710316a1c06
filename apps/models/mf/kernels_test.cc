#include "models/mf/kernels.h"

#include <gtest/gtest.h>

#include <cmath>
#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/kernels/simd_for_test.h"

namespace hemiola {
namespace {

// A few users and items in one array, like a table; `stride` leaves gaps between rows.
struct MfKernelState {
  MfStep step;
  size_t stride;
  std::vector<float> rows;
  std::vector<float*> at;
  std::vector<MfRating> ratings;

  static constexpr uint32_t kUsers = 7, kItems = 5;

  MfKernelState(size_t factors, bool biases, bool adagrad) {
    step = {factors, biases, adagrad, 0.1f, 1.0f, 0.05f, 0.02f, 3.0f, 0.5f};
    stride = factors + 3;
    Random random(factors);
    for (size_t i = 0; i < stride * (kUsers + kItems); ++i) {
      rows.push_back(static_cast<float>(random.uniform(0, 0.5)));
    }
    for (uint32_t i = 0; i < 60; ++i) {
      ratings.push_back({static_cast<uint32_t>(random.below(kUsers)),
                         static_cast<uint32_t>(random.below(kItems)),
                         static_cast<float>(random.uniform(1, 5))});
    }
  }

  RowPlaces users() { return {nullptr, rows.data(), stride}; }
  RowPlaces items() { return {nullptr, rows.data() + kUsers * stride, stride}; }
  double train(const MfKernels& k, bool by_pointer = false) {
    at.clear();
    for (size_t i = 0; i < kUsers + kItems; ++i) at.push_back(rows.data() + i * stride);
    const RowPlaces u = by_pointer ? RowPlaces{at.data()} : users();
    const RowPlaces v = by_pointer ? RowPlaces{at.data() + kUsers} : items();
    return k.train(ratings.data(), ratings.size(), u, v, step);
  }
  double error(const MfKernels& k) {
    return k.squared_error(ratings.data(), ratings.size(), users(), items(), step);
  }
};

class MfKernelsTest : public test::SimdTest {};

TEST_P(MfKernelsTest, Training_agrees_with_the_plain_reference_kernel) {
  const MfKernels& fast = kernels_for<MfKernels>(GetParam());
  for (const size_t factors : {1, 3, 4, 7, 8, 13, 16, 30, 32, 64, 100, 128, 200}) {
    for (const int variant : {0, 1, 2, 3}) {
      SCOPED_TRACE(testing::Message() << factors << " factors, variant " << variant);
      MfKernelState got(factors, variant & 1, variant & 2), want(factors, variant & 1, variant & 2);
      MfKernelState via_pointers(factors, variant & 1, variant & 2);
      const double error = want.error(MfKernels::plain);
      EXPECT_NEAR(got.error(fast), error, 1e-5 * error);
      const double loss = want.train(MfKernels::plain);
      EXPECT_NEAR(got.train(fast), loss, 1e-4 * loss);
      via_pointers.train(fast, true);
      EXPECT_EQ(got.rows, via_pointers.rows);
      for (size_t i = 0; i < got.rows.size(); ++i) {
        ASSERT_NEAR(got.rows[i], want.rows[i], 1e-4 * (1 + std::abs(want.rows[i]))) << i;
      }
    }
  }
}

// With the rate r, a step must change each value x by -r d/dx of the penalised loss.
TEST_P(MfKernelsTest, A_step_goes_down_the_gradient_that_finite_differences_find) {
  MfKernelState state(9, true, false);
  state.step.rate = 1e-3f;
  const MfRating rating{2, 3, 4.5f};
  state.ratings = {rating};
  const size_t p = 2 * state.stride, q = (MfKernelState::kUsers + 3) * state.stride;
  std::vector<double> x(state.rows.begin(), state.rows.end());
  const auto loss = [&] {
    double e = (rating.value - state.step.mean) * state.step.per_unit - x[p + 9] - x[q + 9];
    double penalty = state.step.bias_l2 * (x[p + 9] * x[p + 9] + x[q + 9] * x[q + 9]);
    for (size_t c = 0; c < 9; ++c) {
      e -= x[p + c] * x[q + c];
      penalty += state.step.l2 * (x[p + c] * x[p + c] + x[q + c] * x[q + c]);
    }
    return (e * e + penalty) / 2;
  };
  state.train(kernels_for<MfKernels>(GetParam()));
  for (const size_t row : {p, q}) {
    for (size_t c = 0; c < 10; ++c) {
      const double h = 1e-5, before = x[row + c];
      x[row + c] = before + h;
      const double up = loss();
      x[row + c] = before - h;
      const double gradient = (up - loss()) / (2 * h);
      x[row + c] = before;
      EXPECT_NEAR((state.rows[row + c] - before) / -1e-3, gradient, 1e-3);
    }
  }
}

HEMIOLA_FOR_EVERY_SIMD(MfKernelsTest);

}  // namespace
}  // namespace hemiola
