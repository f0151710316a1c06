#include "models/lda/priors.h"

#include <gtest/gtest.h>

#include <numeric>

#include "hemiola/core/random.h"

namespace hemiola {
namespace {

// Samples from a Polya urn. This is equivalent to drawing proportions from the Dirichlet
// distribution with the parameters `balls`, and then sampling with those proportions.
std::vector<uint16_t> from_urn(std::vector<double> balls, size_t draws, Random& random) {
  std::vector<uint16_t> drawn(draws);
  for (uint16_t& k : drawn) {
    double point = random.uniform() * std::reduce(balls.begin(), balls.end());
    while (k + 1U < balls.size() && (point -= balls[k]) >= 0) ++k;
    ++balls[k];
  }
  return drawn;
}

TEST(LdaPriors, Reciprocals_equals_the_explicit_sum) {
  for (const double x : {1e-4, 0.7, 9.0, 500.0}) {
    double sum = 0;
    for (int n = 0; n < 300; sum += 1 / (x + n++)) ASSERT_NEAR(reciprocals(x, n), sum, 1e-5);
  }
}

TEST(LdaPriors, The_priors_that_generated_the_counts_are_recovered) {
  constexpr uint32_t kWords = 1000;
  Random random(1);
  std::vector<std::vector<uint16_t>> documents(1000);
  std::vector<double> totals(3);
  for (auto& document : documents) {
    document = from_urn({0.1, 0.3, 0.8}, 10, random);
    for (const uint16_t k : document) ++totals[k];
  }
  std::vector<float> counts;  // by token
  for (const double total : totals) {
    const auto words = from_urn(std::vector(kWords, 0.08), size_t(total), random);
    std::vector<float> of_word(kWords);
    for (const uint16_t w : words) ++of_word[w];
    for (const uint16_t w : words) counts.push_back(of_word[w]);
  }
  LdaPriors priors{{1, 1, 1}, 0.01F};
  EXPECT_EQ(updated_priors(priors, LdaPriorStatistics(priors).sums(), totals, kWords).alpha,
            priors.alpha);
  for (int step = 0; step < 60; ++step) {
    LdaPriorStatistics statistics(priors);
    for (int repeat = 0; repeat <= step % 2; ++repeat) {
      for (const auto& document : documents) statistics.add_document(document);
      for (const float count : counts) statistics.add_token(count);
    }
    priors = updated_priors(priors, statistics.sums(), totals, kWords);
  }
  EXPECT_NEAR(priors.alpha[0], 0.1, 0.02);
  EXPECT_NEAR(priors.alpha[1], 0.3, 0.05);
  EXPECT_NEAR(priors.alpha[2], 0.8, 0.12);
  EXPECT_NEAR(priors.beta, 0.08, 0.012);
}

}  // namespace
}  // namespace hemiola
