// For a topic model (latent Dirichlet allocation, LDA), infers the topic proportions, or *shares*,
// of a document that was not trained on, and evaluates how well they predict it. The evaluation is
// by document completion, which fits the proportions to one half of a document and predicts the
// other, as in Asuncion et al., "On Smoothing and Inference for Topic Models" (UAI 2009).
#pragma once

#include <functional>
#include <span>
#include <vector>

#include "hemiola/core/metric.h"
#include "models/lda/priors.h"
#include "models/task.h"

namespace hemiola {

class TopicShares {
 public:
  static constexpr int kSteps = 50;  // the iterations of expectation maximisation in infer()
  // Returns the number of a word's tokens in each topic. The result must stay valid until the next
  // call.
  using Counts = std::function<std::span<const float>(uint32_t word)>;

  // `totals` is the number of tokens (occurrences of words) in each topic, and `words` is the size
  // of the vocabulary. `priors` has the Dirichlet priors: alpha for a document's topics, and beta
  // for a topic's words.
  TopicShares(LdaPriors priors, std::span<const double> totals, uint32_t words, Counts counts);

  // The topic proportions of a document, which add up to 1. `tokens` has the word id of each of its
  // tokens.
  std::vector<float> infer(std::span<const uint32_t> tokens) const;
  // Fits the topic proportions to the tokens at positions 0, 2, 4 and so on. Returns the negative
  // log-likelihood of the other tokens, and their number.
  LossSum completion_loss(std::span<const uint32_t> tokens) const;
  // Writes the probability of the word in each topic to `into`.
  void probabilities(uint32_t word, float* into) const;

  // Converts the summed results of completion_loss() into the metrics perplexity and log_loss.
  static std::vector<Metric> quality(const LossSum& loss);

 private:
  LdaPriors priors_;
  // By topic: 1 / (its total + beta * words). A word's probability in the topic is this factor
  // times the sum of beta and the word's count.
  std::vector<float> per_token_;
  Counts counts_;
};

}  // namespace hemiola
