#include "hemiola/table/cache/hot_rows.h"

#include <algorithm>
#include <utility>

namespace hemiola::table {
namespace {

constexpr size_t kMaxHotRowsByThreshold = 16384;
constexpr size_t kCountersPerHotRow = 4;
constexpr size_t kMinCounters = 4096;
constexpr uint64_t kMaxWindowUses = 1 << 20;
// A row with fewer uses than this never counts as hot by threshold, however few clocks have passed,
// because they may be due to chance.
constexpr double kMinHotUses = 4;

}  // namespace

HotRows::HotRows(uint32_t wanted, size_t limit)
    : by_threshold_(wanted == Placement::kByThreshold),
      wanted_(by_threshold_ ? kMaxHotRowsByThreshold : wanted) {
  set_limit(limit);
}

void HotRows::set_limit(size_t limit) { max_hot_rows_ = std::min(wanted_, limit); }

void HotRows::count(std::span<const Key> keys) {
  const size_t counters = std::max(kMinCounters, kCountersPerHotRow * max_hot_rows_);
  for (const Key key : keys) {
    ++counts_.find_or_insert(key, 0);
    if (counts_.size() <= counters) continue;
    // Frees half of the counters at once, so that the cost per key stays constant.
    std::vector<uint32_t> all;
    counts_.for_each([&](Key, uint32_t count) { all.push_back(count); });
    const auto median = all.begin() + static_cast<ptrdiff_t>(all.size() / 2);
    std::ranges::nth_element(all, median);
    lower_counts(*median, 1);
  }
  counted_ += keys.size();
}

void HotRows::lower_counts(uint32_t subtrahend, uint32_t divisor) {
  std::vector<std::pair<Key, uint32_t>> remaining;
  counts_.for_each([&](Key key, uint32_t count) {
    if (count >= subtrahend + divisor) remaining.emplace_back(key, (count - subtrahend) / divisor);
  });
  counts_.clear();
  for (const auto& [key, count] : remaining) counts_.find_or_insert(key, count);
}

HotRows::Change HotRows::reselect() {
  if (counted_ < window_) return {};
  counted_ = 0;
  window_ = std::min(2 * window_, std::max<uint64_t>(kMaxWindowUses, 16 * max_hot_rows_));
  std::vector<std::pair<double, Key>> candidates;
  counts_.for_each([&](Key key, uint32_t count) {
    const double share = !by_threshold_ ? 0 : is_hot(key) ? kColdThreshold : kHotThreshold;
    if (count < std::max(share * clocks_, by_threshold_ ? kMinHotUses : 2)) return;
    candidates.emplace_back(is_hot(key) ? 1.5 * count : count, key);
  });
  std::ranges::sort(candidates, std::greater{});
  candidates.resize(std::min(candidates.size(), max_hot_rows_));

  Change change;
  KeyIndex chosen;
  for (const auto& [count, key] : candidates) {
    chosen.find_or_insert(key, 0);
    if (!is_hot(key)) change.hot.push_back(key);
  }
  std::exchange(hot_, std::move(chosen)).for_each([&](Key key, uint32_t) {
    if (!is_hot(key)) change.cold.push_back(key);
  });
  lower_counts(0, 2);
  clocks_ /= 2;
  return change;
}

}  // namespace hemiola::table
