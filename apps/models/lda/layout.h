// Where LDA keeps what it learns. The topics of the tokens are the truth; all counts follow from
// them. No table's shape depends on the number of workers.
//
//   words   for each word a row: its tokens in each topic. Rows of rare words are set only when the
//           model is saved
//   priors  one row: alpha of each topic and beta; behind them the evidence of this epoch
//   totals  the tokens in each topic: the sum of all rows, since a float counts only to 2^24
//   rare    for each word with at most as many tokens as there are topics: the list of their
//   topics,
//           which is shorter than its counts
//   tokens  the topic of each token, in the order of the documents
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "data/text/documents.h"
#include "hemiola/core/table_spec.h"

namespace hemiola {

// Topics as the digits of whole floats: topic + 1, so that 0 is none. To change a digit is to add
// to its float, so workers may change different digits at once.
class TopicDigits {
 public:
  explicit TopicDigits(uint32_t topics);

  uint32_t in_float() const { return in_float_; }
  uint64_t floats(uint64_t digits) const { return (digits + in_float_ - 1) / in_float_; }
  // Digits from the first one on. A float that holds nonsense may give any topic, or none: one that
  // is too large.
  void read(const float* from, std::span<uint16_t> topics) const;
  // Adds to the digits from `first` on; with sign = -1 subtracts.
  void add(float* to, uint32_t first, std::span<const uint16_t> topics, float sign) const;

 private:
  uint32_t in_float_;
};

class LdaLayout {
 public:
  static constexpr TableId kWords{0}, kPriors{1}, kTotals{2}, kRare{3}, kTokens{4};
  static constexpr uint32_t kMostTopics = 32'768;
  static constexpr uint32_t kMostOfWord = 1 << 24;  // tokens
  static constexpr uint32_t kTokenRow = 1024;       // floats
  // A row of totals counts the blocks that begin among so many tokens.
  static constexpr uint64_t kTotalled = 1 << 22;

  struct Word {
    uint32_t tokens = 0;
    Key row;              // in `words` or `rare`
    uint32_t column = 0;  // in `rare`
  };

  // Throws Error if a word has more tokens than a float counts.
  LdaLayout(const Documents& documents, const Dictionary& words, uint32_t topics);

  std::vector<TableSpec> tables() const;
  uint32_t topics() const { return topics_; }
  uint64_t tokens() const { return tokens_; }
  uint32_t total_rows() const { return static_cast<uint32_t>(tokens_ / kTotalled + 1); }
  const TopicDigits& digits() const { return digits_; }

  uint32_t words() const { return static_cast<uint32_t>(words_.size()); }
  const Word& word(uint32_t w) const { return words_[w]; }
  bool is_rare(uint32_t w) const { return words_[w].tokens <= topics_; }
  // All words, shuffled: any stretch has common and rare ones, and few rows of `rare`.
  std::span<const uint32_t> order() const { return order_; }

 private:
  uint32_t topics_;
  uint64_t tokens_;
  TopicDigits digits_;
  uint32_t rare_length_, rare_rows_ = 1;
  std::vector<Word> words_;
  std::vector<uint32_t> order_;
};

}  // namespace hemiola
