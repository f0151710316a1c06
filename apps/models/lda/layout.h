// The tables of LDA. All counts can be recomputed from `tokens`, and no table's shape depends on
// the number of workers.
//
//   words   For each word, its count in each topic. Rare words get theirs only at saving.
//   priors  One row: an alpha for each topic, beta, then this epoch's statistics (priors.h).
//   totals  Each topic's count, as a sum of rows, because a float is exact only up to 2^24.
//   rare    For each word with no more tokens than there are topics, its tokens' topics.
//   tokens  The topic of each token, in the order of the documents.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "data/text/documents.h"
#include "hemiola/core/table_spec.h"

namespace hemiola {

// Packs several topics into one float, as the digits of a whole number. A digit is topic + 1, so
// that 0 means no topic. Changing a digit is an addition to its float, so workers may change
// different digits concurrently.
class TopicDigits {
 public:
  explicit TopicDigits(uint32_t topics);

  uint32_t digits_per_float() const { return digits_per_float_; }
  uint64_t floats(uint64_t digits) const {
    return (digits + digits_per_float_ - 1) / digits_per_float_;
  }
  // Unpacks the first topics.size() digits of the floats at `from` into `topics`. A corrupt float
  // may give any topic, or a number beyond the last topic.
  void read(const float* from, std::span<uint16_t> topics) const;
  // Adds the digits for `topics` to the floats at `to`, beginning at digit number `first`. With
  // sign = -1 it subtracts them.
  void add(float* to, uint32_t first, std::span<const uint16_t> topics, float sign) const;

 private:
  uint32_t digits_per_float_;
};

class LdaLayout {
 public:
  static constexpr TableId kWords{0}, kPriors{1}, kTotals{2}, kRare{3}, kTokens{4};
  static constexpr uint32_t kMaxTopics = 32'768;
  static constexpr uint32_t kMaxPerWord = 1 << 24;  // the most tokens that one word may have
  static constexpr uint32_t kTokenRow = 1024;       // floats in a row of `tokens`
  // Each range of this many tokens has a row of `totals`. A block is counted in the row of the
  // range in which it begins.
  static constexpr uint64_t kTokensPerTotalsRow = 1 << 22;

  struct Word {
    uint32_t tokens = 0;  // how often the word occurs
    Key row;              // its row number in `rare` if it is rare, and otherwise in `words`
    uint32_t column = 0;  // the index of the float at which its list begins in its row of `rare`
  };

  // Throws Error if a word has more tokens than a float can count exactly.
  LdaLayout(const Documents& documents, const Dictionary& words, uint32_t topics);

  std::vector<TableSpec> tables() const;
  uint32_t topics() const { return topics_; }
  uint64_t tokens() const { return tokens_; }
  uint32_t totals_row_count() const {
    return static_cast<uint32_t>(tokens_ / kTokensPerTotalsRow + 1);
  }
  const TopicDigits& digits() const { return digits_; }

  uint32_t words() const { return static_cast<uint32_t>(words_.size()); }
  const Word& word(uint32_t w) const { return words_[w]; }
  bool is_rare(uint32_t w) const { return words_[w].tokens <= topics_; }
  // All words in a shuffled order. The lists in `rare` are stored in this order, so rare words that
  // are close in it share a row or are in adjacent rows.
  std::span<const uint32_t> order() const { return order_; }

 private:
  uint32_t topics_;
  uint64_t tokens_;
  TopicDigits digits_;
  uint32_t rare_length_, rare_rows_ = 1;  // of `rare`: the floats in a row, and the number of rows
  std::vector<Word> words_;
  std::vector<uint32_t> order_;
};

}  // namespace hemiola
