// The ways in which the nodes of a job can share its *tables*, for tests that must hold under all
// of them. A table is a matrix of parameters. Each row has a *key* (its id) and is owned by one
// node, and other nodes may cache it.
#pragma once

#include <functional>
#include <string>

#include "hemiola/runtime/programs_for_test.h"

namespace hemiola::test {

// Calls `test` with the configuration of a job of three nodes for each combination of a scheme, a
// placement and a cache size, and finally with that of a single node with two workers. The jobs are
// silent, which means that they print nothing and write no files.
//
// The *scheme* says how many steps a worker may be ahead of the slowest: none under bsp, two under
// ssp(2), and any number under async. essp(2) is ssp(2) in which owners send changes to the caches
// without being asked. The *placement* says which nodes besides its owner hold a row. When a row
// *moves*, another node gets the sole right to change it, but its owner stays the same:
//
//   static      nodes cache the rows that they use, and rows never move
//   relocate    a row moves to the last node that has announced that it will use the row
//   replicate   every node keeps copies of all rows that it has used, and rows never move
//   nups(8)     every node has copies of the 8 rows that it uses most, and the other rows move
//   intent      a row moves if only one node will use it, and is copied if several will
//
// The cache has either its default size or, with sync.cache_mb=0, its minimum size of two rows.
inline void for_each_table_config(const std::function<void(Config)>& test) {
  for (const std::string scheme : {"bsp", "ssp(2)", "essp(2)", "async"}) {
    for (const std::string placement : {"static", "relocate", "replicate", "nups(8)", "intent"}) {
      for (const bool small_cache : {false, true}) {
        SCOPED_TRACE(scheme + ", " + placement + (small_cache ? ", small cache" : ""));
        Config config = runtime::silent({.nodes = 3, .scheme = scheme});
        config.settings = {"sync.placement=" + placement};
        if (small_cache) config.settings.emplace_back("sync.cache_mb=0");
        test(config);
        if (testing::Test::HasFailure()) return;
      }
    }
  }
  SCOPED_TRACE("one node");
  test(runtime::silent({.workers = 2}));
}

// Returns the values of rows that were read (pulled) from a table with one column.
inline std::vector<float> column_of(const Pulled& rows) {
  std::vector<float> values;
  for (size_t i = 0; i < rows.size(); ++i) values.push_back(rows[i][0]);
  return values;
}

// Returns `count` pseudo-random keys, which are hashes (mix) of the numbers from `first` on. The 7
// is an arbitrary seed. The keys are spread over all partitions, the groups of rows that nodes own.
inline std::vector<int64_t> scattered_keys(uint64_t first, uint64_t count) {
  std::vector<int64_t> keys;
  for (uint64_t i = first; i < first + count; ++i) keys.push_back(static_cast<int64_t>(mix(i, 7)));
  return keys;
}

}  // namespace hemiola::test
