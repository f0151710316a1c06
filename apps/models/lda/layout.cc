#include "models/lda/layout.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <bit>
#include <numeric>

#include "hemiola/core/random.h"
#include "models/lda/priors.h"

namespace hemiola {
namespace {

// The bits that all digits of a float share. They are two fewer than a float's 24 bits of
// precision, so that a value plus the updates in flight is still exact.
constexpr uint32_t kDigitBits = 22;

template <uint32_t kDigitsPerFloat>
void read_digits(const float* from, std::span<uint16_t> topics) {
  constexpr uint32_t kBits = kDigitBits / kDigitsPerFloat;
  for (size_t i = 0; i < topics.size(); i += kDigitsPerFloat) {
    const auto packed = static_cast<uint32_t>(static_cast<int64_t>(*from++));
#pragma GCC unroll 3
    for (uint32_t d = 0; d < kDigitsPerFloat; ++d) {
      if (i + d < topics.size())
        topics[i + d] = static_cast<uint16_t>((packed >> d * kBits) % (1U << kBits) - 1);
    }
  }
}

template <uint32_t kDigitsPerFloat>
void add_digits(float* to, uint32_t first, std::span<const uint16_t> topics, float sign) {
  for (size_t f = first / kDigitsPerFloat; f * kDigitsPerFloat < first + topics.size(); ++f) {
    int32_t packed = 0;
#pragma GCC unroll 3
    for (uint32_t d = 0; d < kDigitsPerFloat; ++d) {
      const size_t i = f * kDigitsPerFloat + d - first;
      if (i < topics.size()) packed += (topics[i] + 1) << d * (kDigitBits / kDigitsPerFloat);
    }
    to[f] += sign * static_cast<float>(packed);
  }
}

}  // namespace

TopicDigits::TopicDigits(uint32_t topics)
    : digits_per_float_(std::min(3U, kDigitBits / static_cast<uint32_t>(std::bit_width(topics)))) {}

void TopicDigits::read(const float* from, std::span<uint16_t> topics) const {
  constexpr std::array kByDigitCount = {read_digits<1>, read_digits<2>, read_digits<3>};
  kByDigitCount[digits_per_float_ - 1](from, topics);
}

void TopicDigits::add(float* to, uint32_t first, std::span<const uint16_t> topics,
                      float sign) const {
  constexpr std::array kByDigitCount = {add_digits<1>, add_digits<2>, add_digits<3>};
  kByDigitCount[digits_per_float_ - 1](to, first, topics, sign);
}

LdaLayout::LdaLayout(const Documents& documents, const Dictionary& words, uint32_t topics)
    : topics_(topics),
      tokens_(documents.tokens.size()),
      digits_(topics),
      rare_length_(std::max(512U, 2 * topics)),
      words_(words.size()),
      order_(words.size()) {
  for (const uint32_t w : documents.tokens) {
    if (++words_[w].tokens <= kMaxPerWord) continue;
    throw Error(
        fmt::format("the word {} occurs more than {} times, which lda cannot count exactly; remove "
                    "it (for text input, use data.drop_common)",
                    shown(words.name(w)), kMaxPerWord));
  }
  std::iota(order_.begin(), order_.end(), 0U);
  Random random(1);
  shuffle(order_, random);
  uint32_t column = 0;
  for (const uint32_t w : order_) {
    words_[w].row = Key{w};
    if (!is_rare(w)) continue;
    const auto floats = static_cast<uint32_t>(digits_.floats(words_[w].tokens));
    if (column + floats > rare_length_) ++rare_rows_, column = 0;
    words_[w].row = Key{rare_rows_ - 1};
    words_[w].column = column;
    column += floats;
  }
}

std::vector<TableSpec> LdaLayout::tables() const {
  const auto token_rows =
      static_cast<uint32_t>((digits_.floats(tokens_) + kTokenRow - 1) / kTokenRow);
  return {{"words", words(), topics_, 0, {}},
          {"priors", 1, topics_ + 1 + LdaPriorStatistics::length(topics_), topics_ + 1, {}},
          {"totals", totals_row_count(), topics_, 0, {}},
          {"rare", rare_rows_, rare_length_, 0, {}},
          {"tokens", token_rows, kTokenRow, 0, {}}};
}

}  // namespace hemiola
