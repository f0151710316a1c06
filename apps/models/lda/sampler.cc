#include "models/lda/sampler.h"

#include <algorithm>
#include <numeric>

#include "hemiola/unstable/kernels/vec.h"

namespace hemiola {

LdaSampler::LdaSampler(std::span<const uint64_t> begin, std::span<uint16_t> topics,
                       const LdaPriors& priors, uint32_t words, uint64_t seed,
                       const LdaKernels& kernels)
    : kernels_(kernels),
      begin_(begin),
      topics_(topics),
      count_(priors.alpha.size()),
      stride_((count_ + LdaMasses::kPad - 1) / LdaMasses::kPad * LdaMasses::kPad),
      beta_(priors.beta),
      all_beta_(priors.beta * static_cast<float>(words)),
      random_(seed),
      documents_((begin.size() - 1) * stride_),
      alpha_(priors.alpha),
      alpha_prefix_sums_(count_),
      list_(stride_ + 1),
      entry_of_(count_) {
  std::partial_sum(alpha_.begin(), alpha_.end(), alpha_prefix_sums_.begin());
  for (auto* v : {&alpha_, &word_, &weight_, &scratch_, &per_token_, &list_alpha_, &list_weight_}) {
    v->resize(stride_);
  }
  for (size_t d = 0; d + 1 < begin.size(); ++d) {
    for (uint64_t i = begin[d]; i < begin[d + 1]; ++i)
      ++documents_[d * stride_ + topics[i - begin[0]]];
  }
}

void LdaSampler::set_totals(std::span<const double> totals) {
  totals_.assign(totals.begin(), totals.end());
  for (size_t k = 0; k < count_; ++k)
    per_token_[k] = 1 / (static_cast<float>(totals[k]) + all_beta_);
  max_per_token_ = std::ranges::max(per_token_);
}

void LdaSampler::set_word(std::span<const float> counts) {
  std::ranges::copy(counts, word_.begin());
  uint32_t listed = 0;
  for (uint32_t k = 0; k < count_; ++k) {
    list_[listed] = k;
    listed += counts[k] > 0;
  }
  listed_ = listed;
}

void LdaSampler::set_word(std::span<const uint16_t> topics_of_its_tokens) {
  std::fill(word_.begin(), word_.end(), 0.0F);
  uint32_t listed = 0;
  for (const uint16_t k : topics_of_its_tokens) {
    list_[listed] = k;
    listed += word_[k]++ < 1;
  }
  listed_ = listed;
}

inline void LdaSampler::count(float* document, uint32_t topic, float by) {
  document[topic] += by;
  word_[topic] += by;
  totals_[topic] += by;
  per_token_[topic] = 1 / (static_cast<float>(totals_[topic]) + all_beta_);
  if (by < 0) max_per_token_ = std::max(max_per_token_, per_token_[topic]);
}

void LdaSampler::weigh_all() {
  kernels_.weigh(weight_.data(), word_.data(), beta_, per_token_.data(), stride_);
}

double LdaSampler::likelihood(LdaToken token) {
  float* document = counts_of(token);
  count(document, topics_[token.place], -1);
  weigh_all();
  const double mass = vec().dot(document, weight_.data(), stride_) +
                      vec().dot(alpha_.data(), weight_.data(), stride_);
  count(document, topics_[token.place], 1);
  return mass / (other_tokens_in(token.document) + double{alpha_prefix_sums_.back()});
}

void LdaSampler::sample(std::span<const LdaToken> tokens, Method method) {
  // The sparse sampler's cost for each token and for each listed topic, in units of the dense
  // sampler's cost for one topic.
  constexpr size_t kCostPerToken = 32, kCostPerEntry = 3;
  if (method == Method::fastest)
    method = kCostPerToken + kCostPerEntry * listed_ < count_ ? Method::sparse : Method::dense;
  method == Method::dense ? sample_dense(tokens) : sample_sparse(tokens);
}

inline uint32_t LdaSampler::draw_dense(const float* document, uint32_t old) {
  const LdaMasses masses{nullptr, alpha_.data(), weight_.data(), scratch_.data(), count_};
  const size_t topic = kernels_.draw(masses, document, 0, uniform());
  return topic < count_ ? static_cast<uint32_t>(topic) : old;
}

void LdaSampler::sample_dense(std::span<const LdaToken> tokens) {
  weigh_all();
  for (size_t i = 0; i < tokens.size(); ++i) {
    if (i + kAhead < tokens.size()) prefetch(tokens[i + kAhead]);
    float* document = counts_of(tokens[i]);
    uint16_t& topic = topics_[tokens[i].place];
    count(document, topic, -1);
    weight_[topic] = (word_[topic] + beta_) * per_token_[topic];
    topic = static_cast<uint16_t>(draw_dense(document, topic));
    count(document, topic, 1);
    weight_[topic] = (word_[topic] + beta_) * per_token_[topic];
  }
}

// Proposes topic k in proportion to document[k] + alpha[k]: either the topic of another token of
// the document, or one that is drawn in proportion to alpha.
uint32_t LdaSampler::propose(LdaToken token) {
  const uint32_t others = other_tokens_in(token.document);
  const double point = random_.uniform() * (others + double{alpha_prefix_sums_.back()});
  if (point < others) {
    const uint64_t place = begin_[token.document] - begin_[0] + static_cast<uint32_t>(point);
    return topics_[place + (place >= token.place)];
  }
  const auto at =
      std::upper_bound(alpha_prefix_sums_.begin(), alpha_prefix_sums_.end() - 1, point - others);
  return static_cast<uint32_t>(at - alpha_prefix_sums_.begin());
}

inline uint32_t LdaSampler::draw_sparse(LdaToken token) {
  // When a topic is empty, most proposals are rejected. Giving up after a few tries does not change
  // the distribution.
  constexpr int kTries = 4;
  const LdaMasses masses{list_.data(), list_alpha_.data(), list_weight_.data(), scratch_.data(),
                         listed_};
  const float length =
      static_cast<float>(other_tokens_in(token.document)) + alpha_prefix_sums_.back();
  for (int tried = 0; tried < kTries; ++tried) {
    const size_t entry =
        kernels_.draw(masses, counts_of(token), length * beta_ * max_per_token_, uniform());
    if (entry < listed_) return list_[entry];
    const uint32_t topic = propose(token);
    if (uniform() * max_per_token_ < per_token_[topic]) return topic;
  }
  weigh_all();
  return draw_dense(counts_of(token), topics_[token.place]);
}

// REQUIRES: entry_of_[topic] is set.
inline void LdaSampler::list(uint32_t topic) {
  const uint32_t entry = entry_of_[topic];
  list_[entry] = topic;
  list_alpha_[entry] = alpha_[topic];
  list_weight_[entry] = word_[topic] * per_token_[topic];
}

void LdaSampler::sample_sparse(std::span<const LdaToken> tokens) {
  for (uint32_t entry = 0; entry < listed_; ++entry) {
    entry_of_[list_[entry]] = entry;
    list(list_[entry]);
  }
  for (size_t i = 0; i < tokens.size(); ++i) {
    if (i + kAhead < tokens.size()) prefetch(tokens[i + kAhead]);
    float* document = counts_of(tokens[i]);
    uint16_t& topic = topics_[tokens[i].place];
    HEMIOLA_CHECK(word_[topic] > 0);
    count(document, topic, -1);
    if (word_[topic] > 0) {
      list(topic);
    } else {
      const uint32_t last = list_[--listed_];
      entry_of_[last] = entry_of_[topic];
      list(last);
      list_weight_[listed_] = 0;
    }
    topic = static_cast<uint16_t>(draw_sparse(tokens[i]));
    if (word_[topic] < 1) entry_of_[topic] = listed_++;
    count(document, topic, 1);
    list(topic);
  }
  std::fill_n(list_weight_.begin(), listed_, 0.0F);
}

}  // namespace hemiola
