// Divides a corpus into blocks, the units of work that workers are assigned, for the topic model
// LDA. A block is a range of documents with its tokens (occurrences of words) sorted by word, and
// it is processed in several training steps. Because of the sorting, only one of these steps needs
// a given word's row of topic counts. All blocks go through the words in the same cyclic order, but
// they start at different words, so workers seldom use the same rows at the same time.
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
  // The tokens, sorted by word. Each has its document's index and its position before sorting, both
  // counted from the start of the block.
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

// Makes the blocks for a job of `workers` workers. `layout` describes the model's parameter
// matrices, and gives the order of the words. A step has about `batch` tokens, and the tokens of
// one word in a block are never split between steps. `documents` must outlive the blocks.
std::vector<LdaBlock> make_lda_blocks(const Documents& documents, const LdaLayout& layout,
                                      uint32_t workers, uint32_t batch);

}  // namespace hemiola
