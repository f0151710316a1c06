// Makes a knowledge graph of synsets from Debian's wordnet-base, with the relations of WN18RR
// (Dettmers et al., AAAI 2018). As there, a symmetric relation has both directions, so the reverse
// of a test triple may be in the training set.
//
// The selection of WN18's synsets (Bordes et al., NIPS 2013) cannot be repeated from WordNet alone,
// so those with the most triples are kept, and the seed breaks ties. Satellite adjectives and
// similar_to, which leads to them, are left out, because WN18 has hardly any.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "data/graphs/triples.h"

namespace hemiola {

struct WordnetOptions {
  std::string folder = "/usr/share/wordnet";
  uint32_t synsets = 40'943;  // at most this many are kept
  uint32_t valid = 3'034;     // validation triples, as in WN18RR; capped at 10 % of all triples
  uint32_t test = 3'134;      // test triples, likewise
  uint64_t seed = 1;
};

struct Wordnet {
  // Entities have names such as "dog.n.01", and all of them occur in the training set.
  TripleData data;
  // For each entity, its WordNet id, its words and its definition, separated by tabs:
  // "02084071-n TAB dog, domestic dog TAB a member of the genus Canis ...".
  std::vector<std::string> descriptions;
};

// Throws Error if the files are missing or are not WordNet's.
Wordnet read_wordnet(const WordnetOptions& options = {});

// Writes train.txt, valid.txt, test.txt and synsets.tsv (each entity's name and its description)
// into a folder, which is created if missing; each file appears atomically. Throws Error.
void write_wordnet(const std::string& folder, const Wordnet& wordnet);

}  // namespace hemiola
