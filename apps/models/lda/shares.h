// Infers the topic proportions (shares) of an unseen document, and evaluates them by document
// completion, as in Asuncion et al., "On Smoothing and Inference for Topic Models" (UAI 2009).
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

  // `totals` has the tokens in each topic, and `words` is the size of the vocabulary.
  TopicShares(LdaPriors priors, std::span<const double> totals, uint32_t words, Counts counts);

  // `tokens` are word ids. The result adds up to 1.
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
  // By topic: 1 / (its total + beta * words).
  std::vector<float> per_token_;
  Counts counts_;
};

}  // namespace hemiola
