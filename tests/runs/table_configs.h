// Helpers for tests that must hold under every scheme, placement and cache size of the tables.
#pragma once

#include <functional>
#include <string>

#include "hemiola/runtime/programs_for_test.h"

namespace hemiola::test {

// sync.cache_mb=0 gives the cache its minimum size of two rows.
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

inline std::vector<float> column_of(const Pulled& rows) {
  std::vector<float> values;
  for (size_t i = 0; i < rows.size(); ++i) values.push_back(rows[i][0]);
  return values;
}

// The keys are spread over all partitions.
inline std::vector<int64_t> scattered_keys(uint64_t first, uint64_t count) {
  std::vector<int64_t> keys;
  for (uint64_t i = first; i < first + count; ++i) keys.push_back(static_cast<int64_t>(mix(i, 7)));
  return keys;
}

}  // namespace hemiola::test
