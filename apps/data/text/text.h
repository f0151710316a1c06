// Reads text as words separated by white space. A line break ends a sentence, but a text need not
// have any. Rare words are dropped, as if the text did not contain them.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "data/files/lines.h"
#include "hemiola/unstable/io/dictionary.h"

namespace hemiola {

struct Corpus {
  BigArray<uint32_t> tokens;         // word ids
  BigArray<uint64_t> sentence_ends;  // offsets in `tokens`, ascending, up to tokens.size()
  Dictionary words;           // most frequent first; equally frequent ones in order of appearance
  BigArray<uint64_t> counts;  // by word id: how often it occurs
  uint64_t words_read = 0;    // the length of the text in words, including dropped ones
  // The held-out sentences, which `tokens` and `sentence_ends` exclude.
  BigArray<uint32_t> held_tokens;
  BigArray<uint64_t> held_ends;

  std::string_view word(uint32_t id) const { return words.name(id); }

  template <class Fields>
  void fields(Fields& f) {
    f("tokens", tokens), f("sentence_ends", sentence_ends), f("words", words);
    f("counts", counts), f("words_read", words_read);
    f("held_tokens", held_tokens), f("held_ends", held_ends);
  }
};

enum class Spelling : uint8_t {
  as_is,
  plain,  // converts ASCII letters to lower case, and strips punctuation from a word's ends
};

struct TextOptions {
  uint64_t min_count = 5;  // drops words that occur less often in all files together
  double hold_out = 0;     // the approximate fraction of sentences kept for evaluation
  Spelling spelling = Spelling::as_is;
};

// Uses Spelling::as_is. Call read_text() on the corpus afterwards, which drops the rare words.
void add_sentence(std::string_view words, Corpus& corpus);

// The end of a file also ends a sentence. Throws Error if a file cannot be read, or if no word
// occurs at least `min_count` times.
void read_text(std::span<const std::string> paths, const TextOptions& options, const Runner& run,
               Corpus& corpus);

// Its tokens are ids in its own `words`.
struct TextPart : PartLines {
  Dictionary words;
  std::vector<uint32_t> tokens;
  std::vector<uint32_t> sentence_ends;  // one for each line end, so some may be equal
  std::string lower;                    // for Spelling::plain: the chunk in lower case
};
void parse_text(std::string_view chunk, TextPart& part, Spelling spelling = Spelling::as_is);

// Returns the words in Spelling::plain, separated by spaces. Mere punctuation is dropped.
std::string plain_words(std::string_view text);

}  // namespace hemiola
