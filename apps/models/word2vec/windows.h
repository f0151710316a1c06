// Chooses the centre words on which word2vec trains, and their windows. The choice is a pure
// function of seed, epoch and position, however the text is cut into blocks.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

namespace hemiola {

class Word2VecWindows {
 public:
  // The data must outlive this object. With t = `subsample`, a word with the share s of the text is
  // *kept* with probability min(1, sqrt(t/s) + t/s), or always if t is 0. A window extends to both
  // sides by the same random number of kept words, from 1 to `window`, but not beyond its sentence.
  Word2VecWindows(std::span<const uint32_t> tokens, std::span<const uint64_t> sentence_ends,
                  std::span<const uint64_t> counts, double subsample, uint32_t window,
                  uint64_t seed);

  uint64_t size() const { return tokens_.size(); }
  double keep_probability(uint32_t word) const;

  // Separates two sentences in Block::words.
  static constexpr uint32_t kBreak = UINT32_MAX;

  // The kept words of a part of the text, and those before and after it that a window may reach.
  struct Block {
    std::vector<uint32_t> words;   // kept words, and kBreak
    std::vector<uint8_t> reach;    // for each of `words`: how far its window extends to each side
    std::vector<uint32_t> starts;  // in `words`: where each training step begins, then the end
    size_t steps() const { return starts.size() - 1; }
  };

  // Fills `block` from the positions [begin, end) of the text. Each training step covers `step`
  // positions, whether or not their words are kept.
  void fill(Block& block, uint32_t epoch, uint64_t begin, uint64_t end, uint32_t step) const;

 private:
  struct RandomChoices {
    bool kept;
    uint8_t reach;
  };
  RandomChoices choices_at(uint64_t epoch_seed, uint64_t place) const;
  // These add the neighbouring words that precede `begin`, and those that follow `end`.
  void fill_before(Block& block, uint64_t epoch_seed, uint64_t begin) const;
  void fill_after(Block& block, uint64_t epoch_seed, uint64_t end) const;

  std::span<const uint32_t> tokens_;
  std::span<const uint64_t> sentence_ends_;
  std::vector<uint32_t> keep_;  // by word: the probability to keep it, times 2^32 - 1
  uint32_t window_;
  uint64_t seed_;
};

// The words of one training step, as indices into Block::words. Its centre words are [first, last),
// and their neighbours lie in [from, to).
struct Word2VecSpan {
  uint32_t first = 0, last = 0;
  uint32_t from = 0, to = 0;
  uint32_t pairs = 0;    // of a centre word and a neighbour
  uint32_t centres = 0;  // centre words that have neighbours
};
Word2VecSpan span_of_step(const Word2VecWindows::Block& block, size_t step);

// Calls centre(i, from, to) for each centre word i in [first, last) that has neighbours. The
// neighbours are words[from .. to) without words[i].
template <class Each>
void each_window(const Word2VecWindows::Block& block, uint32_t first, uint32_t last,
                 Each&& centre) {
  const uint32_t* words = block.words.data();
  const auto size = static_cast<uint32_t>(block.words.size());
  for (uint32_t i = first; i < last; ++i) {
    if (words[i] == Word2VecWindows::kBreak) continue;
    const uint32_t reach = block.reach[i];
    uint32_t from = i, to = i + 1;
    const uint32_t lowest = i > reach ? i - reach : 0;
    const uint32_t highest = reach < size - i ? i + reach + 1 : size;
    while (from > lowest && words[from - 1] != Word2VecWindows::kBreak) --from;
    while (to < highest && words[to] != Word2VecWindows::kBreak) ++to;
    if (to - from > 1) centre(i, from, to);
  }
}

}  // namespace hemiola
