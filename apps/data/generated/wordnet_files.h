// Reads WordNet's data and index files. The manual page wndb(5) defines their format and terms.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

namespace hemiola {

struct WordnetSynset {
  char type = 'n';  // n: noun, v: verb, a: adjective, s: satellite adjective, r: adverb
  // The byte offset in the data file. The file and the offset together identify the synset.
  uint32_t offset = 0;
  // Which meaning of `word` this is, from 1; 0 if the index files do not list it.
  uint32_t meaning = 0;
  std::string word;   // its first word, in lower case
  std::string words;  // all its words, for display: "dog, domestic dog"
  std::string gloss;  // its definition

  // The `type` letter of the data file that holds this synset. All adjectives are in data.adj.
  char file() const { return type == 's' ? 'a' : type; }
};

// A relation from a synset, or one of its words, to another.
struct WordnetPointer {
  uint32_t from = 0;  // `from` and `to` are indices in WordnetFiles::synsets
  uint32_t to = 0;
  std::array<char, 2> symbol{};  // the kind of relation, such as "@" for a more general term

  auto operator<=>(const WordnetPointer&) const = default;
};

struct WordnetFiles {
  std::vector<WordnetSynset> synsets;  // in the order of the files
  // Also in the order of the files. The same pointer may occur several times, if it relates several
  // words of the two synsets.
  std::vector<WordnetPointer> pointers;
};

// Throws Error for a missing file or an invalid line.
WordnetFiles read_wordnet_files(const std::string& folder);

}  // namespace hemiola
