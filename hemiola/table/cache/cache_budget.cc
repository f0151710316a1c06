#include "hemiola/table/cache/cache_budget.h"

#include <algorithm>
#include <utility>

namespace hemiola::table {
namespace {

constexpr double kMovedFraction = 1.0 / 8;

}  // namespace

size_t CacheBudget::capacity_for(size_t bytes, size_t bytes_per_row) {
  return std::clamp<size_t>(bytes / bytes_per_row, kLeastRows, INT32_MAX);
}

void CacheBudget::add(RowCache& cache) {
  const size_t rows = cache.capacity() - kLeastRows;
  shares_.push_back({&cache, static_cast<double>(rows * cache.bytes_per_row())});
  bytes_ += shares_.back().bytes;
}

void CacheBudget::rebalance() {
  double requested_bytes = 0;
  for (Share& share : shares_) {
    RowCache& cache = *share.cache;
    const auto bytes = static_cast<double>(cache.take_requests() * cache.bytes_per_row());
    if (2 * size_t{cache.slots()} >= cache.capacity()) share.requested_bytes += bytes;
    requested_bytes += share.requested_bytes;
  }
  if (requested_bytes <= kMovedFraction * bytes_) return;
  for (Share& share : shares_) {
    const double target = bytes_ * (std::exchange(share.requested_bytes, 0) / requested_bytes);
    share.bytes += kMovedFraction * (target - share.bytes);
    const size_t row = share.cache->bytes_per_row();
    share.cache->set_capacity(
        capacity_for(kLeastRows * row + static_cast<size_t>(share.bytes), row));
  }
}

}  // namespace hemiola::table
