// Reads documents as bags of words. The format is detected from the first lines of a file:
//
//   docword  the UCI format: three lines with the number of documents, the vocabulary size and the
//            number of lines that follow; then lines `document word count`, with ids from 1, sorted
//            by document
//   libsvm   one document per line: `label word:count word:count`; the label may be missing
//   text     one document per line; its words are lower-cased and lose their punctuation
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "data/files/lines.h"
#include "data/options.h"
#include "hemiola/io/dictionary.h"

namespace hemiola {

// A token is one occurrence of a word. BigArray is similar to std::vector.
struct Documents {
  static constexpr uint32_t kMaxTokens = 1 << 22;  // per document

  BigArray<uint32_t> tokens;       // word ids, from 0, in the order of the file
  BigArray<uint64_t> begin = {0};  // each document's offset in `tokens`, then the end

  size_t size() const { return begin.size() - 1; }
  std::span<const uint32_t> operator[](size_t d) const {
    return {tokens.data() + begin[d], tokens.data() + begin[d + 1]};
  }
  void end_document() { begin.push_back(tokens.size()); }

  template <class Fields>  // lists the fields that the disk cache stores (data_cache.h)
  void fields(Fields& f) {
    f("tokens", tokens), f("begin", begin);
  }
};

struct Vocabulary {
  // Maps between words and their ids. If the data give words as numbers and there is no vocabulary
  // file, each word is spelt as its number.
  Dictionary words;
  // Whether files in the formats docword and libsvm, which give words as numbers, can be read with
  // this vocabulary.
  bool numbered = false;
  // The number by which libsvm files refer to the word with the id 0.
  uint32_t first = 1;
};

struct DocumentOptions {
  std::string vocab;  // the path of a vocabulary file, with a word on each line; may be empty
  // For text without such a file: drop words that occur fewer than `min_count` times in the
  // training files, and the `drop_common` most frequent words.
  uint32_t min_count = 5;
  uint32_t drop_common = 0;
};

struct DocumentSet {
  Documents train, test;  // no document is empty
  Vocabulary vocabulary;

  template <class Fields>
  void fields(Fields& f) {
    f("train", train), f("test", test), f("words", vocabulary.words);
    f("numbered", vocabulary.numbered), f("first", vocabulary.first);
  }
};

// Fills `set`, which must be empty, from the files that the settings data.train and data.test name.
// `run` is the parallel for loop that is used for parsing. Without a test file, about the fraction
// `data.hold_out` of the training documents is held out. Test documents with fewer than two known
// words are dropped. Throws Error with file and line.
void read_documents(const DataOptions& data, const DocumentOptions& options, const Runner& run,
                    DocumentSet& set);

// Reads all documents of a file, including empty ones. Words outside the vocabulary are dropped.
Documents read_documents(const std::string& path, const Vocabulary& vocabulary, const Runner& run);

}  // namespace hemiola
