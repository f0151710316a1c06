// Makes a knowledge graph from WordNet's files, as in Debian's package wordnet-base.
//
// Entities are synsets: groups of words with one meaning. Relations are those of WN18RR (Dettmers
// et al., "Convolutional 2D Knowledge Graph Embeddings", AAAI 2018). These are the 18 relations of
// WN18 (Bordes et al., "Translating Embeddings for Modeling Multi-relational Data", NIPS 2013),
// except that only one of two inverse relations, such as hypernym and hyponym, is kept. As in
// WN18RR, a symmetric relation (derivationally_related_form, also_see, verb_group) has both
// directions, so the reverse of a test triple may be in the training set.
//
// The selection of WN18's 40,943 synsets cannot be repeated from WordNet alone. Here the synsets
// with the most triples are kept, and the seed breaks ties, which gives a similar graph. Satellite
// adjectives (WordNet's near-synonyms of a main adjective) are left out, because WN18 has hardly
// any, and so is similar_to, the relation that leads to them. WordNet's files have the format of
// the manual page wndb(5).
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
  // An entity is named after the first word of its synset, its part of speech (n, v, a or r for
  // noun, verb, adjective or adverb) and the number of the word's meaning: "dog.n.01". All entities
  // of the validation and test sets occur in the training set.
  TripleData data;
  // For each entity, its WordNet id, its words and its definition, separated by tabs:
  // "02084071-n TAB dog, domestic dog TAB a member of the genus Canis ...".
  std::vector<std::string> descriptions;
};

// Throws Error if the files are missing or are not WordNet's. For missing files, the message names
// the Debian package.
Wordnet read_wordnet(const WordnetOptions& options = {});

// Writes train.txt, valid.txt, test.txt and synsets.tsv (each entity's name and its description)
// into a folder, which is created if missing; each file appears atomically. Throws Error.
void write_wordnet(const std::string& folder, const Wordnet& wordnet);

}  // namespace hemiola
