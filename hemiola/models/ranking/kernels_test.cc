#include "hemiola/models/ranking/kernels.h"

#include <cmath>

#include "hemiola/kernels/simd_for_test.h"

namespace hemiola {
namespace {

TEST(RankingKernels, Each_instruction_set_scores_and_steps_like_the_plain_one) {
  const auto after = [](const RankingKernels& kernels, size_t factors) {
    std::vector<float> all(7 * (factors + 1) + 6);
    for (size_t i = 0; i < all.size(); ++i) all[i] = std::sin(static_cast<float>(i * i));
    float* rows[7];
    for (size_t r = 0; r < 7; ++r) rows[r] = &all[r * (factors + 1)];
    kernels.score(rows[0], rows + 1, 6, factors, &all[all.size() - 6]);
    kernels.step(rows, 0.3F, {factors, 0.2F, 0.1F, 2}, rows);
    kernels.step(rows, 0.6F, {factors, 0.2F, 0.1F, 2}, rows + 3);
    return all;
  };
  for (const RankingKernels* kernels : test::all_kernels<RankingKernels>()) {
    for (const size_t factors : {1, 7, 8, 37}) {
      const auto ours = after(*kernels, factors), plain = after(RankingKernels::plain, factors);
      for (size_t i = 0; i < ours.size(); ++i) ASSERT_NEAR(ours[i], plain[i], 1e-4) << factors;
    }
  }
}

}  // namespace
}  // namespace hemiola
