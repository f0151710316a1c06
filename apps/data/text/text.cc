#include "data/text/text.h"

#include <fmt/format.h>

#include <algorithm>
#include <numeric>

#include "data/hold_out.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/ascii.h"

namespace hemiola {
namespace {

bool is_space(char c) { return c == ' ' || (c >= '\t' && c <= '\r'); }

template <class Word, class EndLine>
void for_words(std::string_view text, Word&& word, EndLine&& end_line) {
  const char* const end = text.data() + text.size();
  for (const char* at = text.data(); at != end;) {
    if (is_space(*at)) {
      if (*at == '\n') end_line();
      ++at;
      continue;
    }
    const char* const begin = at;
    while (at != end && !is_space(*at)) ++at;
    word(std::string_view(begin, static_cast<size_t>(at - begin)));
  }
}

// REQUIRES: `c` is not an upper-case letter.
bool is_ascii_punctuation(char c) {
  return c > ' ' && c < 127 && !(c >= 'a' && c <= 'z') && !(c >= '0' && c <= '9');
}

// Returns the length in bytes of a leading non-ASCII punctuation mark, or 0 if there is none.
size_t utf8_punctuation_bytes(std::string_view at) {
  if (at.starts_with("\xE2\x80") && at.size() > 2) return 3;                   // U+2000 .. U+203F
  for (const char* mark : {"\xC2\xAB", "\xC2\xBB", "\xC2\xA1", "\xC2\xBF"}) {  // « » ¡ ¿
    if (at.starts_with(mark)) return 2;
  }
  return 0;
}

// REQUIRES: the word is in lower case.
std::string_view strip_punctuation(std::string_view word) {
  const auto is_non_ascii = [](char c) { return static_cast<unsigned char>(c) >= 128; };
  while (!word.empty()) {
    const size_t bytes = is_ascii_punctuation(word[0]) ? 1
                         : is_non_ascii(word[0])       ? utf8_punctuation_bytes(word)
                                                       : 0;
    if (bytes == 0) break;
    word.remove_prefix(bytes);
  }
  while (!word.empty()) {
    size_t bytes = is_ascii_punctuation(word.back()) ? 1 : 0;
    for (size_t last = 2; last <= 3 && is_non_ascii(word.back()) && last <= word.size(); ++last) {
      if (utf8_punctuation_bytes(word.substr(word.size() - last)) == last) bytes = last;
    }
    if (bytes == 0) break;
    word.remove_suffix(bytes);
  }
  return word;
}

// Words are numbered by first appearance until finish() sorts them.
class CorpusBuilder {
 public:
  explicit CorpusBuilder(Corpus& corpus) : corpus_(corpus) {}

  void add(const TextPart& part) {
    corpus_id_.resize(part.words.size());
    for (uint32_t w = 0; w < part.words.size(); ++w) {
      corpus_id_[w] = corpus_.words.add(part.words.name(w));
    }
    corpus_.counts.resize(corpus_.words.size());
    const uint64_t before = corpus_.tokens.size();
    for (const uint32_t token : part.tokens) {
      corpus_.tokens.push_back(corpus_id_[token]);
      ++corpus_.counts[corpus_id_[token]];
    }
    for (const uint32_t end : part.sentence_ends) end_sentence(before + end);
  }

  void end_file() { end_sentence(corpus_.tokens.size()); }

  void finish(const TextOptions& options) {
    corpus_.words_read = corpus_.tokens.size();
    const auto hashes = options.hold_out > 0 ? hashes_of(corpus_.words) : std::vector<uint64_t>();
    filter_tokens(number_by_count(options.min_count), hashes, options.hold_out);
  }

 private:
  void end_sentence(uint64_t at) {
    auto& ends = corpus_.sentence_ends;
    if (at > (ends.empty() ? 0 : ends.back())) ends.push_back(at);
  }

  // Returns the new number for each old one, or kNone for a word that is too rare.
  std::vector<uint32_t> number_by_count(uint64_t min_count) {
    const auto& counts = corpus_.counts;
    std::vector<uint32_t> order(counts.size());
    std::iota(order.begin(), order.end(), 0U);
    std::erase_if(order, [&](uint32_t w) { return counts[w] < min_count; });
    std::stable_sort(order.begin(), order.end(),
                     [&](uint32_t a, uint32_t b) { return counts[a] > counts[b]; });
    Dictionary words;
    BigArray<uint64_t> kept_counts;
    std::vector<uint32_t> number(counts.size(), Dictionary::kNone);
    for (const uint32_t old : order) {
      number[old] = words.add(corpus_.words.name(old));
      kept_counts.push_back(counts[old]);
    }
    corpus_.words = std::move(words);
    corpus_.counts = std::move(kept_counts);
    return number;
  }

  // Renumbers the tokens, drops those of rare words, and moves the held-out sentences to their own
  // arrays. `number` and `hashes` are indexed by the old word numbers.
  void filter_tokens(const std::vector<uint32_t>& number, const std::vector<uint64_t>& hashes,
                     double hold_out) {
    auto& tokens = corpus_.tokens;
    const auto ends = std::move(corpus_.sentence_ends);
    corpus_.sentence_ends.clear();
    uint64_t kept = 0, from = 0, sentence = 0;
    for (const uint64_t end : ends) {
      uint64_t content = 0;
      for (uint64_t i = from; i < end && hold_out > 0; ++i) {
        content = mix(content, hashes[tokens[i]]);
      }
      const bool held_out = is_held_out(sentence++, content, hold_out);
      for (; from < end; ++from) {
        const uint32_t id = number[tokens[from]];
        if (id == Dictionary::kNone) continue;
        if (held_out) {
          corpus_.held_tokens.push_back(id);
        } else {
          tokens[kept++] = id;
        }
      }
      if (held_out) corpus_.held_ends.push_back(corpus_.held_tokens.size());
      end_sentence(kept);
    }
    tokens.resize(kept);
  }

  Corpus& corpus_;
  std::vector<uint32_t> corpus_id_;  // indexed by the word ids of the current part
};

}  // namespace

std::string plain_words(std::string_view text) {
  const std::string lower = in_lower_case(text);
  std::string plain;
  const auto add = [&](std::string_view word) {
    const std::string_view kept = strip_punctuation(word);
    if (!kept.empty()) plain.append(plain.empty() ? "" : " ").append(kept);
  };
  for_words(lower, add, [] {});
  return plain;
}

void parse_text(std::string_view chunk, TextPart& part, Spelling spelling) {
  part.words.clear();
  part.tokens.clear();
  part.sentence_ends.clear();
  part.lines = 0;
  const auto end_line = [&] {
    part.sentence_ends.push_back(static_cast<uint32_t>(part.tokens.size()));
    ++part.lines;
  };
  const auto add = [&](std::string_view word) { part.tokens.push_back(part.words.add(word)); };
  if (spelling == Spelling::as_is) return for_words(chunk, add, end_line);
  part.lower = in_lower_case(chunk);
  const auto add_plain = [&](std::string_view word) {
    const std::string_view kept = strip_punctuation(word);
    if (!kept.empty()) add(kept);
  };
  for_words(part.lower, add_plain, end_line);
}

void add_sentence(std::string_view words, Corpus& corpus) {
  const auto add = [&](std::string_view word) {
    const uint32_t id = corpus.words.add(word);
    if (id == corpus.counts.size()) corpus.counts.push_back(0);
    corpus.tokens.push_back(id), ++corpus.counts[id];
  };
  for_words(words, add, [] {});
  CorpusBuilder(corpus).end_file();
}

void read_text(std::span<const std::string> paths, const TextOptions& options, const Runner& run,
               Corpus& corpus) {
  CorpusBuilder builder(corpus);
  for (const std::string& path : paths) {
    Chunks file(path, Chunks::kChunkBytes, Chunks::Cut::words);
    parse_lines<TextPart>(
        file, run,
        [&](std::string_view text, bool first, TextPart& part) {
          parse_text(first ? skip_byte_order_mark(text) : text, part, options.spelling);
        },
        [&](const TextPart& part) { builder.add(part); });
    builder.end_file();
  }
  builder.finish(options);
  if (!corpus.tokens.empty()) return;
  const std::string files = paths.empty() ? "the text" : paths[0];
  if (corpus.words_read == 0) throw Error("there are no words in " + files);
  throw Error(
      fmt::format("no word occurs {} times in {}; lower data.min_count", options.min_count, files));
}

}  // namespace hemiola
