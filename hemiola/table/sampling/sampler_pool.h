// The sampling rule "pool(U, G)". A group of G drawn keys is used U times, each time in another
// random order. prepare() takes the next keys of that sequence and prefetches their rows. With
// U = 1, this is the rule "independent".
#pragma once

#include "hemiola/table/sampling/sampler.h"

namespace hemiola {

class PoolSampler final : public Sampler {
 public:
  PoolSampler(const SamplingRule& rule, TableId table, const Distribution& distribution,
              uint64_t seed, SampledRows& rows);

  void prepare(Announcement& announcement, Clock first, Clock last) override;
  void draw(Announcement& announcement, std::span<Key> keys) override;

 private:
  void take(std::span<Key> keys);
  // Begins the next use of the group, or draws a new group after the last use.
  void begin_next_use();

  const uint32_t reuse_;  // U
  const TableId table_;
  const Distribution& distribution_;
  SampledRows& rows_;
  const bool is_local_;
  Random random_;
  std::vector<Key> group_;  // the G keys, in the order of the current use
  size_t at_;               // the index in group_ of the next key
  uint32_t use_count_;      // which use of the group this is, from 1 to reuse_
};

}  // namespace hemiola
