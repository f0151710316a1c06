// One worker's access to the tables of LDA (layout.h).
//
// Between two barriers only one worker changes the topic of a given token. So however stale a row
// is, it counts this worker's own tokens correctly, and no count in it is negative.
#pragma once

#include <span>
#include <vector>

#include "hemiola/core/parameters.h"
#include "models/lda/layout.h"
#include "models/lda/priors.h"

namespace hemiola {

class LdaCounts {
 public:
  LdaCounts(const LdaLayout& layout, Parameters& params) : layout_(layout), params_(params) {}

  // REQUIRES: the caller holds no latch.
  std::vector<float*> rows(TableId table, std::span<const Key> keys, Access access);
  void copy(TableId table, const float* row, std::span<float> into);
  void add(TableId table, float* row, std::span<const float> change);
  // REQUIRES: nobody else changes the row.
  void set(TableId table, float* row, std::span<const float> values);

  // The topics of tokens begin .. end - 1.
  std::vector<uint16_t> topics(uint64_t begin, uint64_t end);
  void change_topics(uint64_t begin, std::span<const uint16_t> from, std::span<const uint16_t> to);

  // The number of tokens in each topic.
  std::vector<double> totals();
  // `begin`, the first token of the changed documents, selects the row of the totals.
  void add_totals(uint64_t begin, std::span<const float> change);

  LdaPriors priors();
  std::vector<float> prior_statistics();
  void add_prior_statistics(std::span<const float> sums);
  void set_priors(const LdaPriors& priors);  // also clears the statistics

  // Prefetches the rows of these words and of the totals, for use in `step` steps.
  void prefetch(std::span<const uint32_t> words, uint32_t step);
  // Several rare words may share a row. The pointers are valid until the next step.
  std::vector<float*> rows_of(std::span<const uint32_t> words, Access access);
  // The word's count in each topic, and for a rare word the topic of each token. `row` is from
  // rows_of(). The results are valid until the next call of either function.
  std::span<const float> counts(uint32_t word, const float* row);
  std::span<const uint16_t> list(uint32_t word, const float* row);
  // Changes a rare word's list from position `first` on. `from` is empty if it had no topics yet.
  void change_list(uint32_t word, float* row, uint32_t first, std::span<const uint16_t> from,
                   std::span<const uint16_t> to);

 private:
  uint64_t tokens_per_row() const {
    return uint64_t{LdaLayout::kTokenRow} * layout_.digits().digits_per_float();
  }
  std::vector<float*> rows(TableId table, uint64_t begin, uint64_t end, Access access);
  std::vector<Key> keys_of(std::span<const uint32_t> words, bool rare) const;
  std::vector<float> row_of_priors();

  const LdaLayout& layout_;
  Parameters& params_;
  // Scratch space, with one element for each topic.
  std::vector<float> counts_ = std::vector<float>(layout_.topics()), floats_ = counts_;
  std::vector<uint16_t> list_ = std::vector<uint16_t>(layout_.topics());
};

}  // namespace hemiola
