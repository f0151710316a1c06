// One worker's access to the parameter tables of the topic model LDA (latent Dirichlet allocation).
// A table is a matrix whose rows all workers share, and a Key is the number of a row. A token is an
// occurrence of a word, and the tokens of all documents are numbered consecutively. The tables
// (layout.h) are:
//
//   tokens  the topic of each token
//   words   for each word, the number of its tokens in each topic
//   rare    for each *rare* word, the list of its tokens' topics, instead of a row in "words";
//           a word is rare if it has no more tokens than there are topics
//   totals  the number of all tokens in each topic
//   priors  the Dirichlet priors, and the statistics from which they are learnt
//
// Between two barriers of all workers, such as those at the ends of epochs, only one worker changes
// the topic of a given token. So however stale a row is, it counts this worker's own tokens
// correctly, and no count in it is negative.
#pragma once

#include <span>
#include <vector>

#include "hemiola/core/parameters.h"
#include "models/lda/layout.h"
#include "models/lda/priors.h"

namespace hemiola {

class LdaCounts {
 public:
  // `layout` has the sizes of the tables, and `params` is the worker's interface to their rows.
  LdaCounts(const LdaLayout& layout, Parameters& params) : layout_(layout), params_(params) {}

  // These look up, read, add to and overwrite rows of any table. `access` says whether the caller
  // will only read the rows or also change them.
  // REQUIRES: the caller holds no latch (the lock of a row).
  std::vector<float*> rows(TableId table, std::span<const Key> keys, Access access);
  void copy(TableId table, const float* row, std::span<float> into);
  void add(TableId table, float* row, std::span<const float> change);
  // REQUIRES: nobody else changes the row.
  void set(TableId table, float* row, std::span<const float> values);

  // The topics of tokens begin .. end - 1.
  std::vector<uint16_t> topics(uint64_t begin, uint64_t end);
  // Changes the topics of the tokens from `begin` on. `from` has their old topics, `to` the new.
  void change_topics(uint64_t begin, std::span<const uint16_t> from, std::span<const uint16_t> to);

  // The number of tokens in each topic.
  std::vector<double> totals();
  // Adds `change` to the totals. They are the sum of several rows, because a float counts exactly
  // only up to 2^24. `begin` is the number of the first token of the documents whose topics have
  // changed, and determines to which of these rows the change is added.
  void add_totals(uint64_t begin, std::span<const float> change);

  LdaPriors priors();
  // The statistics from which the Dirichlet priors are learnt (priors.h).
  std::vector<float> prior_statistics();
  void add_prior_statistics(std::span<const float> sums);
  void set_priors(const LdaPriors& priors);  // also clears the statistics

  // Hints that the rows of these words and of the totals will be used `step` training steps
  // (mini-batches) from now.
  void prefetch(std::span<const uint32_t> words, uint32_t step);
  // The row of each word, which is in the table "rare" or "words". Several rare words may share a
  // row. The pointers are valid until the worker's next training step.
  std::vector<float*> rows_of(std::span<const uint32_t> words, Access access);
  // counts() returns the number of the word's tokens in each topic. list() returns the topic of
  // each of its tokens, and is only for rare words. `row` is the word's row from rows_of(). The
  // results are valid until the next call of either function.
  std::span<const float> counts(uint32_t word, const float* row);
  std::span<const uint16_t> list(uint32_t word, const float* row);
  // Changes the topics of a rare word's tokens, starting at position `first` of its list. `from`
  // has their old topics and `to` the new ones. `from` is empty if they had no topics yet.
  void change_list(uint32_t word, float* row, uint32_t first, std::span<const uint16_t> from,
                   std::span<const uint16_t> to);

 private:
  // How many tokens' topics fit into one row of the table "tokens". Such a row has kTokenRow
  // floats, and each float holds a whole number that encodes digits_per_float() topics.
  uint64_t tokens_per_row() const {
    return uint64_t{LdaLayout::kTokenRow} * layout_.digits().digits_per_float();
  }
  // The rows with the keys begin .. end - 1.
  std::vector<float*> rows(TableId table, uint64_t begin, uint64_t end, Access access);
  // The keys of the rows of the rare words among `words`, or with rare = false of the others.
  std::vector<Key> keys_of(std::span<const uint32_t> words, bool rare) const;
  // Copies the row of the table "priors", which holds the priors followed by their statistics.
  std::vector<float> row_of_priors();

  const LdaLayout& layout_;
  Parameters& params_;
  // Scratch space, with one element for each topic.
  std::vector<float> counts_ = std::vector<float>(layout_.topics()), floats_ = counts_;
  std::vector<uint16_t> list_ = std::vector<uint16_t>(layout_.topics());
};

}  // namespace hemiola
