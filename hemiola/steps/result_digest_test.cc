#include "hemiola/steps/result_digest.h"

#include <gtest/gtest.h>

#include <cmath>

#include "hemiola/core/random.h"

namespace hemiola::steps {
namespace {

AuditAnswer answer_with(const std::vector<float>& gradient) {
  const SummedTensor tensor{"gradient", gradient.size()};
  return answer_for({.tensors = {gradient}, .examples = 4}, {&tensor, 1});
}

TEST(ResultDigest, Sketches_tell_rounding_from_a_real_difference_even_in_a_single_column) {
  for (const size_t stride : {1, 64}) {
    for (uint64_t seed = 0; seed < 50; ++seed) {
      Random random(seed);
      std::vector<float> gradient(20'001), near(gradient), far(gradient);
      for (size_t i = 0; i < gradient.size(); i += stride) {
        gradient[i] = static_cast<float>(random.normal());
        near[i] = gradient[i] + static_cast<float>(0.15 * random.normal());
        far[i] = gradient[i] + static_cast<float>(0.45 * random.normal());
      }
      const ResultDigest own = answer_with(gradient).digest;
      EXPECT_NE(own.hash, answer_with(near).digest.hash);
      EXPECT_FALSE(are_far_apart(own, answer_with(near).digest));
      EXPECT_TRUE(are_far_apart(own, answer_with(far).digest));
    }
  }
}

TEST(ResultDigest, A_result_that_is_not_finite_is_far_only_from_one_that_is) {
  const AuditAnswer finite = answer_with({1, -2}), nan = answer_with({1, NAN});
  EXPECT_EQ(finite.largest, std::vector<Exponent>{127 + 3});
  EXPECT_EQ(nan.largest, std::vector{kNotFinite});
  EXPECT_TRUE(are_far_apart(finite.digest, nan.digest));
  EXPECT_FALSE(are_far_apart(answer_with({INFINITY, 5}).digest, nan.digest));
}

TEST(ResultDigest, Models_are_as_far_apart_as_the_tensors_that_differ_most) {
  const auto of = [](uint64_t hash, std::vector<double> norms) {
    return ResultDigest{.hash = hash, .norms = std::move(norms)};
  };
  EXPECT_EQ(distance(of(1, {1'000, 2}), of(2, {1'000, 4})), 0.5);
  EXPECT_LT(distance(of(1, {1'000, 1e-9}), of(2, {1'001, 1e-3})), kLargestDrift);
}

}  // namespace
}  // namespace hemiola::steps
