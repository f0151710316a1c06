#include "hemiola/table/sampling/sampler_pool.h"

#include <algorithm>

#include "hemiola/unstable/core/check.h"

namespace hemiola {

PoolSampler::PoolSampler(const SamplingRule& rule, TableId table, const Distribution& distribution,
                         uint64_t seed, SampledRows& rows)
    : reuse_(rule.reuse),
      table_(table),
      distribution_(distribution),
      rows_(rows),
      is_local_(rows.is_local(table)),
      random_(seed),
      group_(rule.group),
      at_(group_.size()),
      use_count_(reuse_) {
  HEMIOLA_CHECK(rule.reuse > 0 && rule.group > 0);
}

// If all rows are local, choosing ahead gains nothing.
void PoolSampler::prepare(Announcement& announcement, Clock first, Clock last) {
  if (is_local_) return;
  announcement.keys.resize(announcement.left);
  take(announcement.keys);
  rows_.intend(table_, announcement.keys, first, last);
}

void PoolSampler::draw(Announcement& announcement, std::span<Key> keys) {
  if (is_local_) {
    take(keys);
    return;
  }
  std::copy_n(announcement.keys.end() - announcement.left, keys.size(), keys.begin());
}

void PoolSampler::take(std::span<Key> keys) {
  while (!keys.empty()) {
    if (at_ == group_.size()) begin_next_use();
    const size_t n = std::min(keys.size(), group_.size() - at_);
    std::copy_n(group_.begin() + at_, n, keys.begin());
    at_ += n;
    keys = keys.subspan(n);
  }
}

void PoolSampler::begin_next_use() {
  at_ = 0;
  if (use_count_ < reuse_) {
    ++use_count_;
    shuffle(group_, random_);
    return;
  }
  use_count_ = 1;
  for (Key& key : group_) key = distribution_.draw(random_);
}

}  // namespace hemiola
