#include "data/text/documents.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <numeric>

#include "data/hold_out.h"
#include "data/text/text.h"
#include "hemiola/unstable/core/text/number_text.h"

namespace hemiola {
namespace {

enum class BagForm : uint8_t { docword, libsvm, text };

constexpr uint32_t kMaxBagWords = 1 << 26;

// Both functions remove what they return from the front of the text.
std::string_view cut_line(std::string_view& text) {
  std::string_view line = text.substr(0, text.find('\n'));
  text.remove_prefix(std::min(text.size(), line.size() + 1));
  if (line.ends_with('\r')) line.remove_suffix(1);
  return line;
}

std::string_view cut_word(std::string_view& line) {
  const auto blank = [](char c) { return c == ' ' || c == '\t'; };
  const auto begin = std::find_if_not(line.begin(), line.end(), blank);
  const auto end = std::find_if(begin, line.end(), blank);
  line = {end, line.end()};
  return {begin, end};
}

bool parse_integers(std::string_view line, std::span<uint64_t> numbers) {
  for (uint64_t& number : numbers) {
    if (!parse_all(cut_word(line), number)) return false;
  }
  return cut_word(line).empty();
}

// Calls f(word, count) for each pair of a LIBSVM line. Returns false if the line is malformed.
template <class F>
bool each_word_count(std::string_view line, const F& f) {
  line = line.substr(0, line.find('#'));
  for (bool first = true;; first = false) {
    const std::string_view pair = cut_word(line);
    if (pair.empty()) return true;
    const size_t colon = pair.find(':');
    if (colon == pair.npos && first) continue;
    uint64_t word = 0;
    double count = 0;
    if (colon == pair.npos || !parse_all(pair.substr(0, colon), word) ||
        !parse_all(pair.substr(colon + 1), count)) {
      return false;
    }
    f(word, count);
  }
}

BagForm bag_form_of(std::string_view head) {
  std::string_view rest = head;
  const auto is_number = [&] {
    uint64_t number = 0;
    return parse_integers(cut_line(rest), {&number, 1});
  };
  if (is_number() && is_number() && is_number() && head.find(':') == head.npos) {
    return BagForm::docword;
  }
  while (!head.empty()) {
    size_t pairs = 0;
    const bool fits = each_word_count(cut_line(head), [&](uint64_t, double) { ++pairs; });
    // A malformed line still counts if it has several pairs, since the head may end within a pair.
    if (pairs > (fits ? 0 : 2)) return BagForm::libsvm;
    if (!fits) break;
  }
  return BagForm::text;
}

class CountedLines {
 public:
  explicit CountedLines(Chunks& file) : file_(file) {}

  bool next() {
    while (rest_.empty()) {
      if (!file_.next(chunk_)) return false;
      rest_ = chunk_.text();
    }
    line_ = cut_line(rest_);
    ++number_;
    return true;
  }
  std::string_view line() const { return line_; }
  [[noreturn]] void expected(const std::string& what) const {
    throw_line_error(file_.path(), 0, {number_, "expected " + what + ", found " + shown(line_)});
  }

 private:
  Chunks& file_;
  TextBuffer chunk_;
  std::string_view rest_, line_;
  uint64_t number_ = 0;
};

// Collects files of one format, with the word numbers that the files use.
class BagFiles {
 public:
  std::optional<BagForm> form;
  Documents documents;
  Dictionary spellings;   // by word number; only for the text format
  uint32_t word_end = 0;  // larger than any word number

  void read(const std::string& path, const Runner& run) {
    Chunks file(path);
    const BagForm detected = bag_form_of(file.head());
    if (form.value_or(detected) != detected) {
      throw Error(path +
                  " has a different format from the preceding files; all must be docword, "
                  "libsvm or text");
    }
    form = detected;
    if (detected == BagForm::docword) read_docword(file);
    if (detected == BagForm::libsvm) read_pairs(file);
    if (detected == BagForm::text) read_words(file, run);
  }

  // Returns the documents with the vocabulary's word ids, and without the words that it lacks.
  Documents in_vocabulary(const Vocabulary& vocabulary) const {
    std::vector<uint32_t> words(word_end);
    const uint32_t first = form == BagForm::libsvm ? vocabulary.first : 1;
    for (uint32_t w = 0; w < word_end; ++w) {
      words[w] = form == BagForm::text ? vocabulary.words.find(spellings.name(w)) : w - first;
    }
    Documents known;
    for (size_t d = 0; d < documents.size(); ++d) {
      for (const uint32_t w : documents[d]) {
        if (words[w] < vocabulary.words.size()) known.tokens.push_back(words[w]);
      }
      known.end_document();
    }
    return known;
  }

 private:
  static std::string limit_text() {
    return fmt::format("a document of at most {} words", Documents::kMaxTokens);
  }
  uint64_t length() const { return documents.tokens.size() - documents.begin.back(); }

  void register_word(uint64_t word, const CountedLines& lines) {
    if (word > kMaxBagWords) lines.expected(fmt::format("at most {} words", kMaxBagWords));
    word_end = std::max(word_end, static_cast<uint32_t>(word + 1));
  }

  void add(uint64_t word, double count, const CountedLines& lines) {
    register_word(word, lines);
    if (!(count >= 0) || count != std::floor(count)) lines.expected("counts: 0, 1, 2 and so on");
    if (count + static_cast<double>(length()) > Documents::kMaxTokens) lines.expected(limit_text());
    for (; count > 0; --count) documents.tokens.push_back(static_cast<uint32_t>(word));
  }

  void read_docword(Chunks& file) {
    CountedLines lines(file);
    const auto read_header_number = [&] {
      uint64_t number = 0;
      if (!lines.next() || !parse_integers(lines.line(), {&number, 1})) lines.expected("a number");
      return number;
    };
    const uint64_t document_count = read_header_number();
    if (document_count > 1'000'000'000) lines.expected("at most a billion documents");
    const uint64_t words = read_header_number();
    register_word(words, lines);
    const uint64_t expected_lines = read_header_number();
    uint64_t current = 1, found_lines = 0;
    for (std::array<uint64_t, 3> numbers; lines.next();) {
      if (lines.line().empty()) continue;
      if (!parse_integers(lines.line(), numbers)) lines.expected("`document word count`");
      const auto [document, word, count] = numbers;
      if (document < current || document > document_count) {
        lines.expected(
            fmt::format("documents in order, here from {} to {}", current, document_count));
      }
      if (word < 1 || word > words) lines.expected(fmt::format("a word from 1 to {}", words));
      for (; current < document; ++current) documents.end_document();
      add(word, static_cast<double>(count), lines);
      ++found_lines;
    }
    if (found_lines != expected_lines) {
      throw Error(fmt::format("{} has {} lines of counts, but its third line says {}", file.path(),
                              found_lines, expected_lines));
    }
    for (; current <= document_count; ++current) documents.end_document();
  }

  void read_pairs(Chunks& file) {
    for (CountedLines lines(file); lines.next();) {
      if (lines.line().starts_with('#')) continue;
      const auto add_pair = [&](uint64_t word, double count) { add(word, count, lines); };
      if (!each_word_count(lines.line(), add_pair)) lines.expected("`label word:count ...`");
      documents.end_document();
    }
  }

  void read_words(Chunks& file, const Runner& run) {
    const auto parse = [](std::string_view text, bool first, TextPart& part) {
      if (first) text = skip_byte_order_mark(text);
      parse_text(text, part, Spelling::plain);
      if (text.empty() || text.ends_with('\n')) return;
      part.sentence_ends.push_back(static_cast<uint32_t>(part.tokens.size()));
    };
    std::vector<uint32_t> numbers;
    parse_lines<TextPart>(file, run, parse, [&](const TextPart& part) {
      spellings.add_all(part.words, numbers);
      for (size_t line = 0, at = 0; line < part.sentence_ends.size(); ++line) {
        while (at < part.sentence_ends[line])
          documents.tokens.push_back(numbers[part.tokens[at++]]);
        if (length() > Documents::kMaxTokens) {
          throw_line_error(file.path(), part.lines_before,
                           {line + 1, "expected " + limit_text() + " on a line"});
        }
        documents.end_document();
      }
    });
    word_end = spellings.size();
  }
};

Dictionary listed_words(const std::string& path) {
  Chunks file(path);
  Dictionary words;
  for (CountedLines lines(file); lines.next();) {
    const uint32_t before = words.size();
    if (lines.line().empty() || words.add(lines.line()) != before) {
      lines.expected("a word that no other line has");
    }
  }
  return words;
}

// Returns the words that are neither too rare nor too common, with the most frequent first.
Dictionary words_worth_keeping(const BagFiles& text, const DocumentOptions& options) {
  std::vector<uint64_t> counts(text.word_end);
  for (const uint32_t w : text.documents.tokens) ++counts[w];
  std::vector<uint32_t> order(text.word_end);
  std::iota(order.begin(), order.end(), 0U);
  std::stable_sort(order.begin(), order.end(),
                   [&](auto a, auto b) { return counts[a] > counts[b]; });
  Dictionary words;
  for (size_t i = options.drop_common; i < order.size(); ++i) {
    if (counts[order[i]] >= options.min_count) words.add(text.spellings.name(order[i]));
  }
  return words;
}

Vocabulary vocabulary_of(const BagFiles& files, const std::string& name, const DocumentOptions& o) {
  const bool text = files.form == BagForm::text;
  if (text && o.vocab.empty()) return {words_worth_keeping(files, o)};
  if (o.drop_common > 0 || o.min_count != DocumentOptions().min_count) {
    throw Error("data.min_count and data.drop_common do not apply, because " +
                (text ? o.vocab : name) + " fixes the vocabulary; remove both settings");
  }
  Vocabulary vocabulary{o.vocab.empty() ? Dictionary() : listed_words(o.vocab), true};
  if (text) return vocabulary;
  if (std::ranges::count(files.documents.tokens, 0U) > 0) vocabulary.first = 0;
  for (uint32_t w = vocabulary.first; o.vocab.empty() && w < files.word_end; ++w) {
    vocabulary.words.add(std::to_string(w));
  }
  if (vocabulary.first + vocabulary.words.size() >= files.word_end) return vocabulary;
  throw Error(fmt::format("{} names {} words, but {} has {}", o.vocab, vocabulary.words.size(),
                          name, files.word_end - vocabulary.first));
}

void keep_document(std::span<const uint32_t> document, Documents& into) {
  if (document.empty()) return;
  into.tokens.append(document);
  into.end_document();
}

}  // namespace

void read_documents(const DataOptions& data, const DocumentOptions& options, const Runner& run,
                    DocumentSet& set) {
  BagFiles files;
  for (const std::string& path : listed_files(data.train)) files.read(path, run);
  if (files.documents.tokens.empty()) throw Error("there are no words in " + data.train);
  set.vocabulary = vocabulary_of(files, data.train, options);
  const Documents all = std::exchange(files, {}).in_vocabulary(set.vocabulary);
  const std::vector<uint64_t> hashes = hashes_of(set.vocabulary.words);
  for (size_t d = 0; d < all.size(); ++d) {
    uint64_t content = 0;
    for (const uint32_t w : all[d]) content += hashes[w];
    // Evaluation splits a held-out document in two, so it needs at least two words.
    const bool held_out = data.test.empty() && all[d].size() > 1 &&
                          is_held_out(set.train.size(), content, data.hold_out);
    keep_document(all[d], held_out ? set.test : set.train);
  }
  if (set.train.size() == 0) {
    throw Error("no word of " + data.train +
                (options.vocab.empty() ? " is left; lower data.min_count or data.drop_common"
                                       : " is in " + options.vocab));
  }
  if (data.test.empty()) return;
  for (const std::string& path : listed_files(data.test)) {
    const Documents test = read_documents(path, set.vocabulary, run);
    for (size_t d = 0; d < test.size(); ++d) {
      if (test[d].size() > 1) keep_document(test[d], set.test);
    }
  }
  if (set.test.size() > 0) return;
  throw Error("no document of " + data.test + " has at least two words from the vocabulary of " +
              data.train);
}

Documents read_documents(const std::string& path, const Vocabulary& vocabulary, const Runner& run) {
  BagFiles file;
  file.read(path, run);
  if (file.form == BagForm::text || vocabulary.numbered) return file.in_vocabulary(vocabulary);
  throw Error(path +
              " identifies words by number, but the training data are text; use a text file with "
              "one document per line");
}

}  // namespace hemiola
