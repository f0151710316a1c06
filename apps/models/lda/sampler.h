// Collapsed Gibbs sampling (Griffiths and Steyvers, PNAS 2004) of a range of documents, word by
// word. If document[k], word[k] and total[k] count the other tokens with topic k, and `words` is
// the size of the vocabulary, topic k has the unnormalised probability
//
//   (document[k] + alpha[k]) * (word[k] + beta) / (total[k] + words * beta).
//
// Both methods draw from exactly this distribution. `dense` sums over all topics. `sparse` sums the
// term with word[k] only where it is positive (Yao et al., KDD 2009), and draws from the term with
// beta by rejection sampling, with a proposal that gives every topic the smallest total[k].
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "hemiola/core/random.h"
#include "models/lda/kernels.h"
#include "models/lda/priors.h"

namespace hemiola {

// A token's document and position, both counted from the start of the sampler's range.
struct LdaToken {
  uint32_t document = 0;
  uint32_t place = 0;
};

// Thread safety: belongs to one worker.
class LdaSampler {
 public:
  // `fastest` chooses the cheaper method for each word, from the number of topics with word[k] > 0.
  enum class Method : uint8_t { fastest, dense, sparse };

  // `begin` has the corpus position of each document, and then the end. sample() changes `topics`,
  // which has those of the documents' tokens. Both must outlive the sampler.
  LdaSampler(std::span<const uint64_t> begin, std::span<uint16_t> topics, const LdaPriors& priors,
             uint32_t words, uint64_t seed, const LdaKernels& kernels);

  // The counts cover the whole corpus. Set the totals first, and then the word to sample next.
  void set_totals(std::span<const double> totals);
  void set_word(std::span<const float> counts);
  void set_word(std::span<const uint16_t> topics_of_its_tokens);
  std::span<const double> totals() const { return totals_; }
  std::span<const float> word() const { return {word_.data(), count_}; }

  // Draws new topics for these tokens of the word. Call set_word() again before the next sample().
  void sample(std::span<const LdaToken> tokens, Method method = Method::fastest);
  // The probability that this token is the current word, given all other tokens and their topics.
  double likelihood(LdaToken token);
  // sample() calls prefetch() for all but its first kAhead tokens.
  static constexpr size_t kAhead = 4;
  [[gnu::always_inline]] void prefetch(LdaToken token) {
    __builtin_prefetch(&topics_[token.place]);
    // The document's topic counts, unless there are more than 256. A cache line holds 16 of them.
    for (size_t k = 0; stride_ <= 256 && k < stride_; k += 16)
      __builtin_prefetch(counts_of(token) + k);
  }

 private:
  float* counts_of(LdaToken token) { return &documents_[token.document * stride_]; }
  uint32_t other_tokens_in(uint32_t d) const {
    return static_cast<uint32_t>(begin_[d + 1] - begin_[d] - 1);
  }
  float uniform() { return static_cast<float>(static_cast<int32_t>(random_() >> 40)) * 0x1p-24F; }
  // Adds `by` to the topic's counts for the document, the word and the corpus.
  void count(float* document, uint32_t topic, float by);
  void weigh_all();  // sets weight_[k] = (word_[k] + beta) * per_token_[k] for all k
  // Returns `old` if rounding leaves the draw without a result.
  uint32_t draw_dense(const float* document, uint32_t old);
  uint32_t draw_sparse(LdaToken token);
  uint32_t propose(LdaToken token);  // draws k in proportion to document[k] + alpha[k]
  void list(uint32_t topic);  // updates the topic's entry in list_, list_alpha_ and list_weight_
  void sample_dense(std::span<const LdaToken> tokens);
  void sample_sparse(std::span<const LdaToken> tokens);

  const LdaKernels& kernels_;
  const std::span<const uint64_t> begin_;
  const std::span<uint16_t> topics_;
  const size_t count_, stride_;  // the number of topics, and the padded length of a row
  const float beta_, all_beta_;  // all_beta_ is words * beta
  Random random_;
  std::vector<float> documents_;  // for each document, a row with the count of each topic

  // By topic.
  std::vector<double> totals_;
  std::vector<float> alpha_, alpha_prefix_sums_, word_, weight_, scratch_;
  std::vector<float> per_token_;  // 1 / (total + words * beta)
  float max_per_token_ = 0;       // an upper bound on per_token_[k]

  // For the sparse method: the first listed_ entries of list_ are the topics with word_[k] > 0,
  // and entry_of_ maps a topic to its index there. list_alpha_ and list_weight_ have each entry's
  // alpha and word_[k] * per_token_[k]. Weights after the last entry are 0.
  uint32_t listed_ = 0;
  std::vector<uint32_t> list_, entry_of_;
  std::vector<float> list_alpha_, list_weight_;
};

}  // namespace hemiola
