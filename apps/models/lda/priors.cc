#include "models/lda/priors.h"

#include <algorithm>
#include <cmath>
#include <numeric>

namespace hemiola {

double LdaPriors::alpha_sum() const { return std::accumulate(alpha.begin(), alpha.end(), 0.0); }

double reciprocals(double x, double n) {
  double sum = 0;
  for (; n > 0 && x < 8; --n, ++x) sum += 1 / x;
  if (n <= 0) return sum;
  // The first two terms of the asymptotic series of log(y) - digamma(y).
  const auto log_minus_digamma = [](double y) { return (0.5 + 1 / (12 * y)) / y; };
  return sum + std::log1p(n / x) + log_minus_digamma(x) - log_minus_digamma(x + n);
}

LdaPriorStatistics::LdaPriorStatistics(const LdaPriors& priors)
    : priors_(priors),
      alpha_sum_(priors.alpha_sum()),
      topics_(priors.alpha.size()),
      seen_(priors.alpha.size()),
      per_token_(4096) {
  for (size_t n = 1; n < per_token_.size(); ++n) {
    max_reciprocals_ += 1 / (priors.beta + static_cast<float>(n - 1));
    per_token_[n] = max_reciprocals_ / static_cast<float>(n);
  }
}

void LdaPriorStatistics::add_document(std::span<const uint16_t> topics) {
  for (const uint16_t k : topics) topics_[k] += 1 / (priors_.alpha[k] + seen_[k]++);
  for (const uint16_t k : topics) seen_[k] = 0;
  documents_ += reciprocals(alpha_sum_, static_cast<double>(topics.size()));
  tokens_ += static_cast<double>(topics.size());
}

std::vector<float> LdaPriorStatistics::sums() const {
  std::vector<float> sums(topics_.begin(), topics_.end());
  for (const double sum : {documents_, words_, tokens_}) sums.push_back(static_cast<float>(sum));
  return sums;
}

LdaPriors updated_priors(LdaPriors priors, std::span<const float> statistics,
                         std::span<const double> totals, uint32_t words) {
  const size_t topics = priors.alpha.size();
  const double document_sum = statistics[topics], word_sum = statistics[topics + 1];
  const double tokens_seen = statistics[topics + 2];
  const double tokens = std::accumulate(totals.begin(), totals.end(), 0.0);
  // Too small a sample would shrink the prior of every topic that it happens to lack.
  if (tokens_seen < tokens / 2 || document_sum <= 0) return priors;
  const auto scale = [](float& prior, double factor) {
    prior = std::clamp(static_cast<float>(prior * factor), LdaPriors::kMin, LdaPriors::kMax);
  };
  double topic_sum = 0;
  for (size_t k = 0; k < topics; ++k) {
    scale(priors.alpha[k], statistics[k] / document_sum);
    topic_sum += words * reciprocals(double{priors.beta} * words, totals[k]);
  }
  scale(priors.beta, word_sum * (tokens / tokens_seen) / topic_sum);
  return priors;
}

}  // namespace hemiola
