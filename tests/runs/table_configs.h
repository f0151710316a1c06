// The ways in which a job can share its tables, for tests that must hold under all of them.
#pragma once

#include <functional>
#include <string>

#include "hemiola/runtime/programs_for_test.h"

namespace hemiola::test {

// Calls `test` with a job of three nodes for each scheme and placement, with the default cache and
// with one of two rows. The last job is a single node with two workers.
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

// The rows of a table with one column.
inline std::vector<float> column_of(const Pulled& rows) {
  std::vector<float> values;
  for (size_t i = 0; i < rows.size(); ++i) values.push_back(rows[i][0]);
  return values;
}

// Keys that are spread over all partitions.
inline std::vector<int64_t> scattered_keys(uint64_t first, uint64_t count) {
  std::vector<int64_t> keys;
  for (uint64_t i = first; i < first + count; ++i) keys.push_back(static_cast<int64_t>(mix(i, 7)));
  return keys;
}

}  // namespace hemiola::test
