// Learns LDA's Dirichlet priors by one step of Minka's fixed-point iteration ("Estimating a
// Dirichlet distribution", 2000) after each epoch. Each topic has its own alpha and all words share
// one beta, as in Wallach et al., "Rethinking LDA: Why Priors Matter" (NIPS 2009).
#pragma once

#include <cstdint>
#include <span>
#include <vector>

namespace hemiola {

struct LdaPriors {
  static constexpr float kMin = 1e-6F, kMax = 1e3F;  // learnt priors are clamped to this range

  std::vector<float> alpha;  // by topic
  float beta = 0;

  double alpha_sum() const;
};

// 1/x + 1/(x + 1) + ... with n terms, which is digamma(x + n) - digamma(x).
double reciprocals(double x, double n);

// Only the ratios of these sums matter, so a block that is missing or counted twice does no harm.
class LdaPriorStatistics {
 public:
  // The number of floats that sums() returns.
  static uint32_t length(uint32_t topics) { return topics + 3; }

  // `priors` must outlive it.
  explicit LdaPriorStatistics(const LdaPriors& priors);

  void add_document(std::span<const uint16_t> topics);  // the topic of each of its tokens
  // Adds one token. `count` is the number of tokens with its word and its topic, including itself.
  void add_token(float count) {
    const auto n = static_cast<size_t>(count);
    words_ += n < per_token_.size() ? per_token_[n] : max_reciprocals_ / count;
  }
  // The statistics as a vector, which can be added to those of other blocks.
  std::vector<float> sums() const;

 private:
  const LdaPriors& priors_;
  const double alpha_sum_;
  // Sums over documents: by topic k, of reciprocals(alpha[k], the document's tokens in k).
  std::vector<double> topics_;
  // documents_ sums reciprocals(alpha_sum_, the document's number of tokens) over the documents.
  // words_ sums reciprocals(beta, n) over all pairs of word and topic, where n is the pair's number
  // of tokens. tokens_ counts the tokens.
  double documents_ = 0, words_ = 0, tokens_ = 0;
  std::vector<float> seen_;       // the current document's tokens by topic; zeros between documents
  std::vector<float> per_token_;  // by count n: reciprocals(beta, n) / n
  // The value of reciprocals(beta, n) for the last n in per_token_. It is used for larger n too,
  // because it grows only logarithmically.
  float max_reciprocals_ = 0;
};

// `statistics` is the total of LdaPriorStatistics::sums() over the blocks. The priors stay the same
// if it covers less than half of all tokens.
LdaPriors updated_priors(LdaPriors priors, std::span<const float> statistics,
                         std::span<const double> totals, uint32_t words);

}  // namespace hemiola
