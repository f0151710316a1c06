// Varies the conditions of the simulated training jobs in which some tests, called *oracles*, check
// the guarantees of the public API. These tests read and update a *table*, a matrix of parameters
// whose rows are distributed over the nodes and addressed by integer keys. The conditions are the
// size of a node's cache of other nodes' rows, the kind of keys, and the faults of the network. The
// randomised tests in tests/tables vary similar conditions (variation.h).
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
  // Whether the faults include lost connections, after each of which the nodes must agree again on
  // who takes part in the job.
  bool loses_connections = true;
  // With `faults`: these nodes are asked to leave the job at these simulated times.
  std::vector<Simulation::NodeAt> leaves = {};

  static TableConditions random(uint64_t seed);  // never with lost connections or `leaves`
  std::string describe() const;

  // The oracles number their rows from 0. shape() describes a table of `rows` rows with `dim`
  // floats each (`.rows = 0` declares a table with scattered keys), and key() and keys() translate
  // row numbers into keys.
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
  // The values of a table that was declared with shape(), in the order of the row numbers.
  std::vector<float> values(const Table& table, uint32_t rows) const;

  // Runs a job of simulated nodes in this process, as hemiola::simulate() does, but under these
  // conditions. Every worker (training thread) calls `work` with its Run, the handle through which
  // it uses the API. Throws Error.
  void simulate(Config config, const std::function<void(Run&)>& work) const;
};

}  // namespace hemiola::test
