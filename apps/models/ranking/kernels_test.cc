#include "models/ranking/kernels.h"

#include <cmath>

#include "hemiola/kernels/simd_for_test.h"

namespace hemiola {
namespace {

TEST(RankingKernels, Each_instruction_set_scores_adds_and_steps_like_the_plain_one) {
  const auto after = [](const RankingKernels& kernels, size_t factors) {
    std::vector<float> all(12 * (factors + 1) + 11);
    for (size_t i = 0; i < all.size(); ++i) all[i] = std::sin(static_cast<float>(i * i));
    float* rows[13];
    for (size_t r = 0; r < 13; ++r) rows[r] = &all[r * (factors + 1)];
    kernels.score(rows[0], rows + 1, 11, factors, rows[12]);
    kernels.add(rows[12], rows + 1, 11, factors, rows[0]);
    kernels.step(rows + 1, 0.3F, {factors, 0.2F, 0.1F, 2}, rows + 1);
    kernels.step(rows + 1, 0.6F, {factors, 0.2F, 0.1F, 2}, rows + 4);
    return all;
  };
  for (const RankingKernels* kernels : test::all_kernels<RankingKernels>()) {
    for (const size_t factors : {1, 7, 8, 45}) {
      const auto actual = after(*kernels, factors), plain = after(RankingKernels::plain, factors);
      for (size_t i = 0; i < actual.size(); ++i) ASSERT_NEAR(actual[i], plain[i], 1e-4) << factors;
    }
  }
}

TEST(RankingKernels, Score_all_agrees_with_the_reference_and_does_not_depend_on_positions) {
  for (const RankingKernels* kernels : test::all_kernels<RankingKernels>()) {
    for (const size_t factors : {1, 16, 45}) {
      std::vector<float> all(99 * factors), scratch(kRankedAtOnce * factors);
      for (size_t i = 0; i < all.size(); ++i) all[i] = std::sin(static_cast<float>(i * i));
      std::vector<float*> rows;
      for (size_t r = 0; r < 99; ++r) rows.push_back(&all[r * factors]);
      const auto scores = [&](const RankingKernels& implementation, size_t user, size_t item) {
        std::vector<float> out(11 * kRankedAtOnce);
        implementation.score_all(&rows[user], 11 - user, &rows[item], 99 - item, factors,
                                 scratch.data(), out.data());
        return out;
      };
      const auto actual = scores(*kernels, 0, 0), plain = scores(RankingKernels::plain, 0, 0);
      for (size_t i = 0; i < actual.size(); ++i) ASSERT_NEAR(actual[i], plain[i], 1e-4) << factors;
      EXPECT_EQ(scores(*kernels, 10, 98)[0], actual[10 * kRankedAtOnce + 98]);
      EXPECT_EQ(scores(*kernels, 1, 40)[0], actual[kRankedAtOnce + 40]);
      EXPECT_EQ(kernels->count(actual.data(), 99, actual[7]),
                RankingKernels::plain.count(actual.data(), 99, actual[7]));
    }
  }
}

}  // namespace
}  // namespace hemiola
