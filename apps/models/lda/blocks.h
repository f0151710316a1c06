// Divides a corpus into blocks for LDA. A block is a range of documents with its tokens sorted by
// word, so only one of its steps needs a given word's row. All blocks go through the words in the
// same cyclic order but start at different words, so workers seldom use the same rows at once.
#pragma once

#include <span>
#include <vector>

#include "models/lda/layout.h"
#include "models/lda/sampler.h"

namespace hemiola {

struct LdaBlock {
  // For each of the block's documents, the position in the corpus of its first token. This array,
  // `first` and `steps` each have an extra entry, which marks the end of the last range.
  std::span<const uint64_t> begin;
  // Sorted by word.
  std::vector<LdaToken> tokens;
  // The distinct words, in the order of `tokens`.
  std::vector<uint32_t> words;
  std::vector<uint32_t> first = {0};  // where each word begins in `tokens`
  std::vector<uint32_t> earlier;      // how often words[i] occurs in the corpus before this block
  std::vector<uint32_t> steps = {0};  // where each step begins in `words`

  // The tokens of the word words[i].
  std::span<const LdaToken> tokens_of(size_t i) const {
    return {tokens.data() + first[i], tokens.data() + first[i + 1]};
  }
  std::span<const uint32_t> words_of(size_t step) const {
    return {words.data() + steps[step], words.data() + steps[step + 1]};
  }
};

// A step has about `batch` tokens, and never splits a word. `documents` must outlive the blocks.
std::vector<LdaBlock> make_lda_blocks(const Documents& documents, const LdaLayout& layout,
                                      uint32_t workers, uint32_t batch);

}  // namespace hemiola
