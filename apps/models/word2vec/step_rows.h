// The rows of one table that a word2vec step changes. A step uses each of them many times, but they
// are looked up and latched only once.
#pragma once

#include <span>
#include <vector>

#include "hemiola/core/parameters.h"
#include "hemiola/unstable/core/memory/arena.h"
#include "hemiola/unstable/kernels/row_places.h"

namespace hemiola {

class Word2VecStepRows {
 public:
  Word2VecStepRows(TableId table, uint32_t words, uint32_t dim);

  // Replaces each word by the index of its row in the result. The rows may be changed without
  // latches: if the table needs those, they are private copies.
  RowPlaces fetch(Parameters& params, std::span<uint32_t> words);
  // Adds the changes of private copies to the table. Call it before the step ends.
  void write_back(Parameters& params);

 private:
  void index_words(std::span<uint32_t> words);
  // The value that a private copy began with.
  float* base(size_t index) const { return &floats_[(keys_.size() + index) * stride_]; }

  const TableId table_;
  const size_t dim_, stride_;
  Arena<uint32_t> number_of_;  // by word: 1 + its index; 0 outside index_words()
  std::vector<Key> keys_;      // the distinct words
  std::vector<float*> rows_;   // their rows in the table
  Arena<float> floats_;        // the private copies, and then their bases
};

}  // namespace hemiola
