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
#include "hemiola/unstable/io/dictionary.h"

namespace hemiola {

struct Documents {
  static constexpr uint32_t kMaxTokens = 1 << 22;  // per document

  BigArray<uint32_t> tokens;       // word ids, from 0, in the order of the file
  BigArray<uint64_t> begin = {0};  // each document's offset in `tokens`, then the end

  size_t size() const { return begin.size() - 1; }
  std::span<const uint32_t> operator[](size_t d) const {
    return {tokens.data() + begin[d], tokens.data() + begin[d + 1]};
  }
  void end_document() { begin.push_back(tokens.size()); }

  template <class Fields>
  void fields(Fields& f) {
    f("tokens", tokens), f("begin", begin);
  }
};

struct Vocabulary {
  // Without a vocabulary file, numbered words are spelt as their numbers.
  Dictionary words;
  // Whether docword and libsvm files can be read with this vocabulary.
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

// `set` must be empty. Without a test file, about `data.hold_out` of the documents are held out.
// Test documents with fewer than two known words are dropped. Throws Error.
void read_documents(const DataOptions& data, const DocumentOptions& options, const Runner& run,
                    DocumentSet& set);

// Reads all documents of a file, including empty ones. Words outside the vocabulary are dropped.
Documents read_documents(const std::string& path, const Vocabulary& vocabulary, const Runner& run);

}  // namespace hemiola
