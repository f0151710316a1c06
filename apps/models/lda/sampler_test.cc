#include "models/lda/sampler.h"

#include <cmath>
#include <map>
#include <numeric>

#include "hemiola/kernels/simd_for_test.h"

namespace hemiola {
namespace {

// A slow reference for both samplers, which recomputes all counts for each token.
struct ReferenceGibbs {
  static constexpr uint32_t kWords = 3;
  std::vector<uint64_t> begin = {100, 104, 110};
  std::vector<uint32_t> words = {0, 1, 0, 2, 1, 0, 1, 2, 2, 0};
  std::vector<uint16_t> topics = {0, 1, 9, 9, 2, 9, 1, 10, 3, 4};
  LdaPriors priors{{.5F, .1F, .2F, .05F, 1, .3F, .02F, .1F, .4F, .2F, .7F}, 0.4F};
  // The numbers of tokens in other documents, by topic: `same` for word 0, and `other` for the
  // rest.
  std::vector<float> same = {0, 2, 1, 1, 0, 0, 3, 1, 0, 0, 1};
  std::vector<float> other = {3, 9, 2, 0, 5, 0, 4, 20, 6, 1, 2};

  std::vector<double> masses(LdaToken token) const {
    std::vector<double> masses;
    for (size_t k = 0; k < same.size(); ++k) {
      double document = 0, word = same[k], total = same[k] + other[k];
      for (size_t i = 0; i < topics.size(); ++i) {
        if (i == token.place || topics[i] != k) continue;
        document += (i >= 4) == token.document, word += words[i] == 0, ++total;
      }
      masses.push_back((document + priors.alpha[k]) * (word + priors.beta) /
                       (total + kWords * priors.beta));
    }
    return masses;
  }

  // Adds to `all` the probability, times `chance`, of each assignment of topics that can result
  // from sampling these tokens of word 0 in order.
  void outcomes(std::span<const LdaToken> tokens, double chance,
                std::map<std::vector<uint16_t>, double>& all) const {
    if (tokens.empty()) return void(all[topics] += chance);
    const auto m = masses(tokens[0]);
    ReferenceGibbs next = *this;
    for (uint16_t k = 0; k < m.size(); ++k) {
      next.topics[tokens[0].place] = k;
      next.outcomes(tokens.subspan(1), chance * m[k] / std::reduce(m.begin(), m.end()), all);
    }
  }

  std::pair<std::vector<float>, std::vector<double>> counts() const {
    std::vector<float> word = same;
    std::vector<double> totals(other.begin(), other.end());
    for (size_t k = 0; k < same.size(); ++k) totals[k] += same[k];
    for (size_t i = 0; i < topics.size(); ++i)
      word[topics[i]] += words[i] == 0, ++totals[topics[i]];
    return {word, totals};
  }

  LdaSampler make_sampler(uint64_t seed, const LdaKernels& kernels) {
    LdaSampler sampler(begin, topics, priors, kWords, seed, kernels);
    const auto [word, totals] = counts();
    sampler.set_totals(totals);
    std::vector<uint16_t> list;
    for (uint16_t k = 0; k < word.size(); ++k) list.insert(list.end(), size_t(word[k]), k);
    seed % 2 == 0 ? sampler.set_word(word) : sampler.set_word(list);
    return sampler;
  }
};

// Pearson's chi-square statistic divided by the number of outcomes. It is near 1 if the sampler
// draws from the same distribution as the reference.
double reduced_chi_square(const ReferenceGibbs& reference, LdaSampler::Method method,
                          const LdaKernels& kernels) {
  constexpr int kDraws = 30'000;
  const LdaToken tokens[] = {{0, 0}, {0, 2}, {1, 9}};
  std::map<std::vector<uint16_t>, double> expected, seen;
  reference.outcomes(tokens, kDraws, expected);
  for (uint64_t seed = 0; seed < kDraws; ++seed) {
    ReferenceGibbs state;
    LdaSampler sampler = state.make_sampler(seed, kernels);
    sampler.sample(tokens, method);
    ++seen[state.topics];
    if (seed >= 100) continue;
    EXPECT_TRUE(std::ranges::equal(sampler.word(), state.counts().first));
    EXPECT_TRUE(std::ranges::equal(sampler.totals(), state.counts().second));
  }
  double sum = 0;
  for (const auto& [state, times] : expected) sum += std::pow(seen[state] - times, 2) / times;
  return sum / static_cast<double>(expected.size());
}

TEST(LdaSampler, Both_samplers_draw_from_the_same_distribution_as_the_reference) {
  ReferenceGibbs wrong;
  ++wrong.other[9];
  ++wrong.same[0];  // as if the first token stayed in the counts
  for (const auto method : {LdaSampler::Method::dense, LdaSampler::Method::sparse}) {
    for (const LdaKernels* kernels : test::all_kernels<LdaKernels>()) {
      EXPECT_NEAR(reduced_chi_square({}, method, *kernels), 1, 0.2) << int(method);
    }
    EXPECT_GT(reduced_chi_square(wrong, method, kernels_for<LdaKernels>()), 2);
  }
}

TEST(LdaSampler, The_likelihood_of_a_token_is_computed_from_counts_without_that_token) {
  ReferenceGibbs reference;
  const auto m = reference.masses({1, 5});
  EXPECT_NEAR(reference.make_sampler(0, LdaKernels::plain).likelihood({1, 5}),
              std::reduce(m.begin(), m.end()) / (5 + reference.priors.alpha_sum()), 1e-6);
}

}  // namespace
}  // namespace hemiola
