// Varies the cache size, the keys and the network faults for the oracles of the public API.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "hemiola/run.h"

namespace hemiola::test {

struct TableConditions {
  bool tiny_cache = false;  // the cache holds only two rows
  bool sparse = false;      // the keys are scattered 64-bit numbers instead of 0, 1, 2, ...
  bool faults = false;      // one-way network partitions, delays, paused and slow nodes
  // Whether the faults include lost connections, each of which begins a new generation.
  bool loses_connections = true;
  // With `faults`: these nodes are asked to leave the job at these simulated times.
  std::vector<Simulation::NodeAt> leaves = {};

  static TableConditions random(uint64_t seed);  // never with lost connections or `leaves`
  std::string describe() const;

  // The oracles number their rows from 0, and key() translates these numbers into keys.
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
  // The values are in the order of the row numbers.
  std::vector<float> values(const Table& table, uint32_t rows) const;

  // Like hemiola::simulate(), but under these conditions.
  void simulate(Config config, const std::function<void(Run&)>& work) const;
};

}  // namespace hemiola::test
