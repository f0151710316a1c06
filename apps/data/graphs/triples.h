// Reads a knowledge graph from text files in which each line is a triple of head, relation and
// tail.
//
// The files may be TSV, CSV or text with another separator (files/records.h), and files/columns.h
// decides which columns are read. Names are case-sensitive, and empty lines are skipped. The same
// triple may occur more than once.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "data/files/columns.h"
#include "data/files/lines.h"
#include "hemiola/io/dictionary.h"

namespace hemiola {

struct Triples {
  // The ids of the entities and relations. Each array has one entry per triple, in file order. A
  // BigArray is a growable array like std::vector.
  BigArray<uint32_t> head, relation, tail;

  size_t size() const { return head.size(); }
  void add(uint32_t h, uint32_t r, uint32_t t) {
    head.push_back(h), relation.push_back(r), tail.push_back(t);
  }
  bool operator==(const Triples&) const = default;

  template <class Fields>  // lists the fields for the disk cache of parsed data (data_cache.h)
  void fields(Fields& f) {
    f("head", head), f("relation", relation), f("tail", tail);
  }
};

// The training, validation and test sets. Entities and relations are numbered in order of
// decreasing frequency in `train`. The two dictionaries map their names to these ids.
struct TripleData {
  Triples train, valid, test;
  Dictionary entities, relations;
  // Entities and relations with ids below these numbers occur in `train`. The others occur only in
  // `valid` or `test`.
  uint32_t trained_entities = 0;
  uint32_t trained_relations = 0;
  bool has_header = false;  // whether the last file that was read has a header
  SkippedLines skipped;     // the malformed lines that were left out (see skip_bad)

  template <class Fields>
  void fields(Fields& f) {
    f("train", train), f("valid", valid), f("test", test);
    f("entities", entities), f("relations", relations);
    f("trained_entities", trained_entities), f("trained_relations", trained_relations);
    f("skipped", skipped);
  }
};

struct TripleOptions {
  ColumnNames columns;  // which columns hold "head", "relation" and "tail"
  // Malformed lines are skipped and counted instead of being an error.
  bool skip_bad = false;
};

// The roles (head, relation and tail) to which the user can assign columns, with settings such as
// data.columns.head.
std::span<const ColumnRole> triple_roles();

// Reads the three sets into `into`, which must be empty. Each path may be a list of files (see
// listed_files() in files/source.h). A set whose path is empty stays empty. `run` executes the
// parsing tasks, possibly on several threads. Throws an Error that names the file and line if the
// data are invalid. A file without any triple is also an error.
void read_triples(const std::string& train, const std::string& valid, const std::string& test,
                  const Runner& run, const TripleOptions& options, TripleData& into);
inline TripleData read_triples(const std::string& train, const std::string& valid,
                               const std::string& test, const Runner& run = run_sequentially,
                               const TripleOptions& options = {}) {
  TripleData data;
  read_triples(train, valid, test, run, options, data);
  return data;
}

// Deterministically moves about the fraction `share` of the training set, but no more than about
// 5,000 triples, to the empty test set. A triple stays in the training set if one of its entities
// or its relation occurs in no other triple that is left there.
void hold_out(TripleData& data, double share);

}  // namespace hemiola
