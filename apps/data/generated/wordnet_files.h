// Reads the files of WordNet, a lexical database of English, in the format of the manual page
// wndb(5): data.noun, data.verb, data.adj, data.adv and their indexes. A *synset* is a group of
// words with one meaning. A *satellite adjective* is a synset that WordNet attaches to a more
// central adjective of similar meaning.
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
  // Which meaning of `word` this synset is, counted from 1 in the order of WordNet's index files; 0
  // if they do not list it.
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

// Throws Error if a file is missing, and then names the Debian package that provides it. Also
// throws Error for an invalid line, and names the file and the line.
WordnetFiles read_wordnet_files(const std::string& folder);

}  // namespace hemiola
