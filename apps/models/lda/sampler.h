// Collapsed Gibbs sampling (Griffiths and Steyvers, "Finding scientific topics", PNAS 2004) for the
// topic model LDA. An LdaSampler covers a range of documents, and samples their tokens grouped by
// word. A token is one occurrence of a word. Let document[k], word[k] and total[k] count the other
// tokens with topic k in its document, of its word, and in the corpus, and let `words` be the size
// of the vocabulary. alpha and beta are the Dirichlet priors. Topic k then has the unnormalised
// probability
//
//   (document[k] + alpha[k]) * (word[k] + beta) / (total[k] + words * beta).
//
// Two methods draw from exactly this distribution. `dense` sums up this expression over all
// topics. `sparse` splits (word[k] + beta) into its two terms, and sums up the first only over the
// topics with word[k] > 0, as do Yao et al., "Efficient Methods for Topic Model Inference on
// Streaming Document Collections" (KDD 2009). It draws from the term with beta by rejection
// sampling, whose proposal distribution treats every topic as if it had the smallest total[k].
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "hemiola/core/random.h"
#include "models/lda/kernels.h"
#include "models/lda/priors.h"

namespace hemiola {

// A token's document, and its position (`place`) among the tokens of all documents. Both are
// counted from the first of the documents that the sampler was given.
struct LdaToken {
  uint32_t document = 0;
  uint32_t place = 0;
};

// Thread safety: belongs to one worker.
class LdaSampler {
 public:
  // `fastest` chooses the cheaper method for each word, from the number of topics with word[k] > 0.
  enum class Method : uint8_t { fastest, dense, sparse };

  // `begin` has the position in the corpus of each document's first token, and then the end of the
  // last document. `topics` has the topics of these documents' tokens, which sample() changes. Both
  // must outlive the sampler. `kernels` are the vectorised routines for this CPU.
  LdaSampler(std::span<const uint64_t> begin, std::span<uint16_t> topics, const LdaPriors& priors,
             uint32_t words, uint64_t seed, const LdaKernels& kernels);

  // set_totals() sets total[k], and set_word() sets word[k] for the word whose tokens are sampled
  // next, either from its count for each topic or from the topics of all its tokens. The totals and
  // the word's counts cover the whole corpus. Set the totals first, and then a word.
  void set_totals(std::span<const double> totals);
  void set_word(std::span<const float> counts);
  void set_word(std::span<const uint16_t> topics_of_its_tokens);
  std::span<const double> totals() const { return totals_; }
  std::span<const float> word() const { return {word_.data(), count_}; }

  // Draws new topics for these tokens of the word. Call set_word() again before the next sample().
  void sample(std::span<const LdaToken> tokens, Method method = Method::fastest);
  // The probability that this token is the current word, given all other tokens and their topics.
  double likelihood(LdaToken token);
  // prefetch() loads a token's topic and its document's topic counts into the CPU cache. sample()
  // does so for all but its first kAhead tokens.
  static constexpr size_t kAhead = 4;
  [[gnu::always_inline]] void prefetch(LdaToken token) {
    __builtin_prefetch(&topics_[token.place]);
    // The document's topic counts, unless there are more than 256. A cache line holds 16 of them.
    for (size_t k = 0; stride_ <= 256 && k < stride_; k += 16)
      __builtin_prefetch(counts_of(token) + k);
  }

 private:
  float* counts_of(LdaToken token) { return &documents_[token.document * stride_]; }
  // The length of document d, less one.
  uint32_t other_tokens_in(uint32_t d) const {
    return static_cast<uint32_t>(begin_[d + 1] - begin_[d] - 1);
  }
  // A random number in [0, 1), made from the top 24 of 64 random bits.
  float uniform() { return static_cast<float>(static_cast<int32_t>(random_() >> 40)) * 0x1p-24F; }
  // Adds `by` to the topic's counts for the document, the word and the corpus.
  void count(float* document, uint32_t topic, float by);
  void weigh_all();  // sets weight_[k] = (word_[k] + beta) * per_token_[k] for all k
  // These draw a token's new topic. draw_dense() returns `old`, the previous topic, if rounding
  // leaves the draw without a result.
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

  // These are indexed by topic. totals_ is total[k], word_ is word[k], and weigh_all() defines
  // weight_.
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
