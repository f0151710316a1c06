#include "hemiola/table/sampling/sampler_ahead.h"

#include <algorithm>

namespace hemiola {

AheadSampler::AheadSampler(const SamplingRule& rule, TableId table,
                           const Distribution& distribution, uint64_t seed, SampledRows& rows)
    : postpones_(rule.kind == SamplingRule::Kind::postponed),
      table_(table),
      distribution_(distribution),
      rows_(rows),
      random_(seed) {}

void AheadSampler::prepare(Announcement& announcement, Clock first, Clock last) {
  announcement.keys.resize(announcement.left);
  for (Key& key : announcement.keys) key = distribution_.draw(random_);
  rows_.intend(table_, announcement.keys, first, last);
}

void AheadSampler::draw(Announcement& announcement, std::span<Key> keys) {
  if (!postpones_) {
    std::copy_n(announcement.keys.begin() + announcement.next, keys.size(), keys.begin());
    announcement.next += keys.size();
    return;
  }
  const size_t drawn = draw_available_keys(announcement, keys);
  const size_t rest = keys.size() - drawn;
  std::copy_n(announcement.keys.begin() + announcement.used, rest, keys.begin() + drawn);
  announcement.used += rest;
}

// This fills in fewer keys than requested only when it has checked all keys of the announcement.
// Postponed keys move to the front of the announcement's keys, where they overwrite keys that were
// already checked.
size_t AheadSampler::draw_available_keys(Announcement& announcement, std::span<Key> keys) {
  std::vector<Key>& drawn = announcement.keys;
  size_t filled = 0;
  while (filled < keys.size() && announcement.next < drawn.size()) {
    const size_t n = std::min({kBatch, keys.size() - filled, drawn.size() - announcement.next});
    const std::span<const Key> batch{drawn.data() + announcement.next, n};
    rows_.is_available(table_, batch, {available_.data(), n});
    for (size_t i = 0; i < n; ++i) {
      if (available_[i] != 0) {
        keys[filled++] = batch[i];
      } else {
        drawn[announcement.postponed++] = batch[i];
      }
    }
    announcement.next += n;
  }
  return filled;
}

}  // namespace hemiola
