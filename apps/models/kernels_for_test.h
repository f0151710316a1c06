// Random inputs for kernels, and the comparison of their results.
#pragma once

#include <gtest/gtest.h>

#include <cmath>
#include <vector>

#include "hemiola/core/random.h"

namespace hemiola {

using Floats = std::vector<float>;

inline Floats floats(size_t n, uint64_t seed, double low = -1, double high = 1) {
  Random random(seed);
  Floats x(n);
  for (float& v : x) v = static_cast<float>(random.uniform(low, high));
  return x;
}

inline void expect_near(const Floats& got, const Floats& want, double tolerance) {
  ASSERT_EQ(got.size(), want.size());
  for (size_t i = 0; i < got.size(); ++i) {
    ASSERT_NEAR(got[i], want[i], tolerance * (1 + std::abs(want[i]))) << "at " << i;
  }
}

}  // namespace hemiola
