// Infers the topic proportions of a document that was not trained on, and evaluates how well they
// predict it. The method is document completion, as in Asuncion et al., "On Smoothing and Inference
// for Topic Models" (UAI 2009).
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
  static constexpr int kSteps = 50;  // of expectation maximisation
  // Returns the number of a word's tokens in each topic. The result must stay valid until the next
  // call.
  using Counts = std::function<std::span<const float>(uint32_t word)>;

  // `totals` is the number of tokens (occurrences of words) in each topic, and `words` is the size
  // of the vocabulary.
  TopicShares(LdaPriors priors, std::span<const double> totals, uint32_t words, Counts counts);

  // The topic proportions of a document, which add up to 1.
  std::vector<float> of(std::span<const uint32_t> tokens) const;
  // Fits the topic proportions to tokens 0, 2, 4 and so on; returns -log of the likelihood of the
  // others.
  LossSum complete(std::span<const uint32_t> tokens) const;
  // The probability of the word in each topic.
  void probabilities(uint32_t word, float* into) const;

  // Converts the summed results of complete() into the metrics perplexity and log_loss.
  static std::vector<Metric> quality(const LossSum& loss);

 private:
  LdaPriors priors_;
  // By topic: 1 / (its total + beta * words), the probability that each token adds to its word.
  std::vector<float> per_token_;
  Counts counts_;
};

}  // namespace hemiola
