#include "models/lda/shares.h"

#include <algorithm>
#include <cmath>

#include "hemiola/unstable/kernels/vec.h"
#include "models/lda/kernels.h"

namespace hemiola {
namespace {

// Returns each distinct word with the number of its occurrences.
std::vector<std::pair<uint32_t, float>> bag_of(std::vector<uint32_t> tokens) {
  std::sort(tokens.begin(), tokens.end());
  std::vector<std::pair<uint32_t, float>> bag;
  for (const uint32_t w : tokens) {
    if (bag.empty() || bag.back().first != w) bag.emplace_back(w, 0);
    ++bag.back().second;
  }
  return bag;
}

}  // namespace

TopicShares::TopicShares(LdaPriors priors, std::span<const double> totals, uint32_t words,
                         Counts counts)
    : priors_(std::move(priors)), counts_(std::move(counts)) {
  for (const double total : totals) {
    per_token_.push_back(static_cast<float>(1 / (total + double{priors_.beta} * words)));
  }
}

void TopicShares::probabilities(uint32_t word, float* into) const {
  kernels_for<LdaKernels>().weigh(into, counts_(word).data(), priors_.beta, per_token_.data(),
                                  per_token_.size());
}

std::vector<float> TopicShares::infer(std::span<const uint32_t> tokens) const {
  const VecKernels& v = vec();
  const size_t n = per_token_.size();
  const auto bag = bag_of({tokens.begin(), tokens.end()});
  std::vector<float> words(bag.size() * n), shares(n, 1 / static_cast<float>(n));
  for (size_t i = 0; i < bag.size(); ++i) probabilities(bag[i].first, &words[i * n]);
  const auto per_token =
      static_cast<float>(1 / (static_cast<double>(tokens.size()) + priors_.alpha_sum()));
  std::vector<float> gradient(n);
  for (int step = 0; step < kSteps; ++step) {
    for (size_t i = 0; i < bag.size(); ++i) {
      const float* word = &words[i * n];
      v.axpy(gradient.data(), bag[i].second / v.dot(word, shares.data(), n), word, n);
    }
    for (size_t k = 0; k < n; ++k) {
      shares[k] = (shares[k] * std::exchange(gradient[k], 0) + priors_.alpha[k]) * per_token;
    }
  }
  return shares;
}

LossSum TopicShares::completion_loss(std::span<const uint32_t> tokens) const {
  std::vector<uint32_t> halves[2];
  for (size_t i = 0; i < tokens.size(); ++i) halves[i % 2].push_back(tokens[i]);
  const std::vector<float> shares = infer(halves[0]);
  std::vector<float> word(shares.size());
  LossSum loss;
  for (const auto& [w, count] : bag_of(halves[1])) {
    probabilities(w, word.data());
    loss.sum -= count * std::log(double{vec().dot(word.data(), shares.data(), word.size())});
    loss.examples += count;
  }
  return loss;
}

std::vector<Metric> TopicShares::quality(const LossSum& loss) {
  const double mean = loss.sum / loss.examples;
  return {{"perplexity", std::exp(mean)}, {"log_loss", mean}};
}

}  // namespace hemiola
