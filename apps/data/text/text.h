// Reads natural-language text as a sequence of words separated by white space. A line break ends a
// sentence, but a text need not contain line breaks.
//
// Words are kept as written or normalised (see Spelling). Rare words are dropped, as if the text
// did not contain them.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "data/files/lines.h"
#include "hemiola/io/dictionary.h"

namespace hemiola {

// A tokenised text, which takes 4 bytes per word. BigArray is similar to std::vector.
struct Corpus {
  BigArray<uint32_t> tokens;         // word ids
  BigArray<uint64_t> sentence_ends;  // offsets in `tokens`, ascending, up to tokens.size()
  Dictionary words;           // most frequent first; equally frequent ones in order of appearance
  BigArray<uint64_t> counts;  // by word id: how often it occurs
  uint64_t words_read = 0;    // the length of the text in words, including dropped ones
  // The sentences that are held out for evaluation, in the same form as `tokens` and
  // `sentence_ends`, which exclude them.
  BigArray<uint32_t> held_tokens;
  BigArray<uint64_t> held_ends;

  std::string_view word(uint32_t id) const { return words.name(id); }

  // Passes each field with its name to `f`, which writes it to or reads it from the cache of parsed
  // data on disk (data/cache/data_cache.h).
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

// Appends a sentence to a corpus, with its words as written (Spelling::as_is). Call read_text() on
// the same corpus afterwards, which adds its files and only then drops the rare words.
void add_sentence(std::string_view words, Corpus& corpus);

// Reads the files in this order as one text into the corpus; the end of a file also ends a
// sentence. `run` executes the pieces of this work, possibly on several threads. Throws Error if a
// file cannot be read, or if no word occurs at least `min_count` times.
void read_text(std::span<const std::string> paths, const TextOptions& options, const Runner& run,
               Corpus& corpus);

// The result of parse_text() for one chunk of a file, for callers that split the file themselves.
// Its tokens are ids in its own `words`. The base class counts the lines of the chunk.
struct TextPart : PartLines {
  Dictionary words;
  std::vector<uint32_t> tokens;
  std::vector<uint32_t> sentence_ends;  // one for each line end, so some may be equal
  std::string lower;                    // for Spelling::plain: the chunk in lower case
};
// Splits a chunk of text into words and sentences.
void parse_text(std::string_view chunk, TextPart& part, Spelling spelling = Spelling::as_is);

// Returns the words of a text in Spelling::plain, separated by spaces. Words that consist only of
// punctuation are dropped.
std::string plain_words(std::string_view text);

}  // namespace hemiola
