// Reads a knowledge graph from delimited text with one triple per line. Names are case-sensitive,
// and a triple may occur more than once.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "data/files/columns.h"
#include "data/files/lines.h"
#include "hemiola/unstable/io/dictionary.h"

namespace hemiola {

struct Triples {
  // The triples are in file order.
  BigArray<uint32_t> head, relation, tail;

  size_t size() const { return head.size(); }
  void add(uint32_t h, uint32_t r, uint32_t t) {
    head.push_back(h), relation.push_back(r), tail.push_back(t);
  }
  bool operator==(const Triples&) const = default;

  template <class Fields>
  void fields(Fields& f) {
    f("head", head), f("relation", relation), f("tail", tail);
  }
};

// Entities and relations are numbered by decreasing frequency in `train`.
struct TripleData {
  Triples train, valid, test;
  Dictionary entities, relations;
  // Exactly the ids below these numbers occur in `train`.
  uint32_t trained_entities = 0;
  uint32_t trained_relations = 0;
  bool has_header = false;  // whether the last file that was read has a header
  SkippedLines skipped;

  template <class Fields>
  void fields(Fields& f) {
    f("train", train), f("valid", valid), f("test", test);
    f("entities", entities), f("relations", relations);
    f("trained_entities", trained_entities), f("trained_relations", trained_relations);
    f("skipped", skipped);
  }
};

struct TripleOptions {
  ColumnNames columns;
  bool skip_bad = false;
};

std::span<const ColumnRole> triple_roles();

// `into` must be empty. Each path may be empty or a list (see listed_files()). Throws Error for
// invalid data or a file without triples.
void read_triples(const std::string& train, const std::string& valid, const std::string& test,
                  const Runner& run, const TripleOptions& options, TripleData& into);
inline TripleData read_triples(const std::string& train, const std::string& valid,
                               const std::string& test, const Runner& run = run_sequentially,
                               const TripleOptions& options = {}) {
  TripleData data;
  read_triples(train, valid, test, run, options, data);
  return data;
}

// Deterministically moves about `share` of the training set, but at most about 5,000 triples, to
// the empty test set. The last training triple of an entity or relation stays.
void hold_out(TripleData& data, double share);

}  // namespace hemiola
