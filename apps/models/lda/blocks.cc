#include "models/lda/blocks.h"

#include <algorithm>

namespace hemiola {
namespace {

// Each block fetches the rows of all its words, so blocks should be large, but the topic counts of
// its documents should fit into the CPU caches.
constexpr uint64_t kTargetBlockTokens = 1 << 21, kTargetBlockCounts = 1 << 21;
static_assert(LdaLayout::kTokensPerTotalsRow + 2 * kTargetBlockTokens + Documents::kMaxTokens <
              1 << 24);
// A worker requests two blocks at once if they are short, so there must then be at least two blocks
// for each worker.
constexpr uint64_t kShortBlockTokens = 1 << 19;

// `earlier` counts the tokens of each word in earlier blocks, and this block's are added to it.
void sort_by_word(LdaBlock& block, const Documents& documents, std::span<const uint32_t> order,
                  size_t first_word, std::vector<uint32_t>& earlier) {
  const uint64_t begin = block.begin.front(), end = block.begin.back();
  std::vector<uint32_t> next(order.size());
  for (uint64_t i = begin; i < end; ++i) ++next[documents.tokens[i]];
  for (size_t i = 0; i < order.size(); ++i) {
    const uint32_t w = order[(first_word + i) % order.size()];
    const uint32_t count = std::exchange(next[w], block.first.back());
    if (count == 0) continue;
    block.words.push_back(w);
    block.first.push_back(next[w] + count);
    block.earlier.push_back(std::exchange(earlier[w], earlier[w] + count));
  }
  block.tokens.resize(end - begin);
  for (uint32_t d = 0; d + 1 < block.begin.size(); ++d) {
    for (uint64_t i = block.begin[d]; i < block.begin[d + 1]; ++i) {
      block.tokens[next[documents.tokens[i]]++] = {d, static_cast<uint32_t>(i - begin)};
    }
  }
}

}  // namespace

std::vector<LdaBlock> make_lda_blocks(const Documents& documents, const LdaLayout& layout,
                                      uint32_t workers, uint32_t batch) {
  const uint64_t min_blocks = std::max(layout.tokens() / kTargetBlockTokens,
                                       documents.size() * layout.topics() / kTargetBlockCounts);
  const uint64_t min_per_worker = layout.tokens() / workers < kShortBlockTokens ? 2 : 1;
  const uint64_t block_count = std::max(min_per_worker, min_blocks / workers + 1) * workers;
  const uint64_t tokens_per_block = (layout.tokens() + block_count - 1) / block_count;
  std::vector<LdaBlock> blocks;
  std::vector<uint32_t> earlier(layout.words());
  for (size_t from = 0, to = 1; to <= documents.size(); ++to) {
    const uint64_t part = documents.begin[from] / tokens_per_block;
    const bool too_many_counts = (to - from) * layout.topics() > 8 * kTargetBlockCounts;
    if (to < documents.size() && documents.begin[to] / tokens_per_block == part && !too_many_counts)
      continue;
    LdaBlock& block = blocks.emplace_back();
    block.begin = {&documents.begin[from], to - from + 1};
    sort_by_word(block, documents, layout.order(), part * layout.words() / block_count, earlier);
    for (uint32_t i = 1; i <= block.words.size(); ++i) {
      const bool full = block.first[i] / batch > block.first[i - 1] / batch;
      if (full || i == block.words.size()) block.steps.push_back(i);
    }
    from = to;
  }
  return blocks;
}

}  // namespace hemiola
