// Reads WordNet's files in the format of wndb(5): data.noun, data.verb, data.adj, data.adv and
// their indexes. A *synset* is a group of words with one meaning.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

namespace hemiola {

struct WordnetSynset {
  char type = 'n';       // n: noun, v: verb, a: adjective, s: satellite adjective, r: adverb
  uint32_t offset = 0;   // in its file; unique together with the file
  uint32_t meaning = 0;  // which meaning of its first word, from 1; 0: the index has none
  std::string word;      // its first word, in lower case
  std::string words;     // all its words, for display: "dog, domestic dog"
  std::string gloss;     // its definition

  // The type whose file holds this synset.
  char file() const { return type == 's' ? 'a' : type; }
};

// A relation from a synset, or one of its words, to another.
struct WordnetPointer {
  uint32_t from = 0;  // indices in `synsets`
  uint32_t to = 0;
  std::array<char, 2> symbol{};  // the kind of relation, such as "@" for a hypernym

  auto operator<=>(const WordnetPointer&) const = default;
};

struct WordnetFiles {
  std::vector<WordnetSynset> synsets;    // in the order of the files
  std::vector<WordnetPointer> pointers;  // likewise; may repeat for several words
};

// Throws Error if a file is missing (with the name of Debian's package) or a line is invalid
// (with file and line).
WordnetFiles read_wordnet_files(const std::string& folder);

}  // namespace hemiola
