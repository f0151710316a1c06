// The conditions under which the tests that check the guarantees of the public API (the *oracles*)
// run a job: the size of the cache of rows, the kind of keys, and the faults of the network. The
// randomised tests in tests/tables use the same conditions.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "hemiola/run.h"

namespace hemiola::test {

struct TableConditions {
  bool tiny_cache = false;  // the cache holds only two rows
  bool sparse = false;      // the table has scattered 64-bit keys
  bool faults = false;      // one-way network partitions, delays, frozen and slow nodes
  // Whether the faults include lost connections, each of which makes the job form its set of nodes
  // anew.
  bool loses_connections = true;

  static TableConditions random(uint64_t seed);
  std::string describe() const;

  // The oracles number their rows from 0. These make a table of such rows, and give their keys.
  TableShape shape(uint32_t rows, uint32_t dim) const {
    return {.rows = sparse ? 0 : rows, .dim = dim};
  }
  uint64_t key(uint32_t row) const;
  template <class Rows>
  std::vector<uint64_t> keys(const Rows& rows) const {
    std::vector<uint64_t> all;
    for (const uint32_t row : rows) all.push_back(key(row));
    return all;
  }
  // All rows of such a table, one after the other.
  std::vector<float> values(const Table& table, uint32_t rows) const;

  // Runs `work` as hemiola::simulate() does, under these conditions. Throws Error.
  void simulate(Config config, const std::function<void(Run&)>& work) const;
};

}  // namespace hemiola::test
