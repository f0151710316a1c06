#include "models/word2vec/held_out.h"

#include <algorithm>
#include <utility>

namespace hemiola {
namespace {

constexpr uint64_t kMaxHeldOutWords = 100'000, kHeldOutWordsPerPart = 5'000;

}  // namespace

HeldOutText::HeldOutText(Word2VecWindows windows, const SamplerSpec& negatives, uint32_t draws,
                         uint32_t dim, uint64_t seed, const Word2VecKernels& kernels)
    : windows_(std::move(windows)),
      negatives_(negatives),
      draws_(draws),
      dim_(dim),
      seed_(seed),
      kernels_(kernels) {}

uint32_t HeldOutText::parts() const {
  return static_cast<uint32_t>(
      (std::min(windows_.size(), kMaxHeldOutWords) + kHeldOutWordsPerPart - 1) /
      kHeldOutWordsPerPart);
}

void HeldOutText::evaluate(uint32_t part, Parameters& params, std::span<double> sums) const {
  const uint64_t begin = part * kHeldOutWordsPerPart,
                 end = std::min(windows_.size(), begin + kHeldOutWordsPerPart);
  Word2VecWindows::Block block;
  windows_.fill(block, 0, begin, end, kHeldOutWordsPerPart);
  Random random(mix(seed_, part));
  // Each pair has one input, the neighbour. Its outputs are the centre word and the negatives.
  std::vector<Key> inputs, outputs;
  each_window(block, block.starts[0], block.starts[1], [&](uint32_t i, uint32_t from, uint32_t to) {
    for (uint32_t neighbour = from; neighbour < to; ++neighbour) {
      if (neighbour == i) continue;
      inputs.push_back(Key{block.words[neighbour]});
      outputs.push_back(Key{block.words[i]});
      for (uint32_t d = 0; d < draws_; ++d) outputs.push_back(negatives_.draw(random));
    }
  });
  const auto find_rows = [&](TableId table, const std::vector<Key>& keys) {
    std::vector<float*> rows(keys.size());
    if (const auto direct = params.direct(table)) {
      for (size_t i = 0; i < keys.size(); ++i)
        rows[i] = direct->base + keys[i].value * direct->stride;
    } else {
      params.rows(table, keys, Access::read, rows);
    }
    return rows;
  };
  const auto x = find_rows(TableId{0}, inputs), y = find_rows(TableId{1}, outputs);
  const size_t width = size_t{1} + draws_;
  std::vector<unsigned> words(width);
  std::vector<float> unused(width);
  for (size_t pair = 0; pair < x.size(); ++pair) {
    const size_t at = pair * width;
    for (size_t j = 0; j < width; ++j) words[j] = outputs[at + j].value;
    sums[0] +=
        kernels_.gains(x[pair], y.data() + at, words.data(), width, {dim_, 0}, unused.data());
  }
  sums[1] += static_cast<double>(end - begin);
}

}  // namespace hemiola
