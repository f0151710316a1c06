// Reads benchmarks of word analogies and similarities. A word is looked up as written and then in
// lower case. Lines with an unknown word are skipped, and a malformed line throws Error.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "hemiola/unstable/io/dictionary.h"

namespace hemiola {

// Each question consists of four words a, b, c, d: a is to b as c is to d.
struct Analogies {
  std::vector<std::array<uint32_t, 4>> semantic;   // from all sections that are not syntactic
  std::vector<std::array<uint32_t, 4>> syntactic;  // from sections whose names begin with "gram"
  uint64_t unknown = 0;                            // skipped questions
};

// Reads one question `a b c d` per line, in sections that begin with a line `: name`.
Analogies read_analogies(const std::string& path, const Dictionary& words);

struct Similarities {
  std::string name;  // a label from the file's name: "ws353" for "EN-WS-353-ALL.txt"
  std::vector<std::array<uint32_t, 2>> pairs;
  std::vector<float> scores;  // by pair: the similarity according to the benchmark
  uint64_t unknown = 0;       // skipped pairs
};

// Reads lines `word word score`.
Similarities read_similarities(const std::string& path, const Dictionary& words);

}  // namespace hemiola
