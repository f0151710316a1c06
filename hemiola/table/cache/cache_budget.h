// Moves capacity between a node's caches, to those from which rows are requested.
//
// Whenever the requests to crowded caches add up to an eighth of the budget, every cache gives up
// an eighth of its share, and the crowded ones divide that by their requests. A cache is *crowded*
// if it has filled half of its capacity, which is where prefetching stops. So the shares approach
// those in one common FIFO cache, and none grows much beyond twice of what its table needs.
#pragma once

#include <vector>

#include "hemiola/table/cache/row_cache.h"

namespace hemiola::table {

class CacheBudget {
 public:
  static constexpr size_t kLeastRows = 2;  // in each cache, whatever the budget
  static size_t capacity_for(size_t bytes, size_t bytes_per_row);

  // The cache's present capacity becomes part of the budget.
  void add(RowCache& cache);
  // Only sets the capacities. Each cache's CacheEvictor then enforces its own.
  void rebalance();

 private:
  struct Share {
    RowCache* cache = nullptr;
    double bytes = 0;            // beyond kLeastRows
    double requested_bytes = 0;  // while it was crowded, since the shares last changed
  };

  std::vector<Share> shares_;
  double bytes_ = 0;
};

}  // namespace hemiola::table
