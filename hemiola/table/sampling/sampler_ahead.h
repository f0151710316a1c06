// Two *rules* (methods) for drawing random keys from a distribution, such as negative samples. A
// key identifies a row of a *table*, a matrix of parameters that is distributed over the nodes. The
// rules are "independent" and "postponed" (options/sampling.h). Both draw the keys as soon as the
// worker announces with prepare() that it will need them, and prefetch their rows. An Announcement
// holds the keys of one such call, and draw() hands them to the worker later.
//
// "independent" returns the keys in the order in which they were drawn. "postponed" checks each key
// once, when its turn comes, and moves it behind the other keys of the announcement if its row has
// not reached this node yet. Both use every key that was drawn, so the frequencies over a whole
// announcement follow the distribution.
#pragma once

#include <array>

#include "hemiola/table/sampling/sampler.h"

namespace hemiola {

class AheadSampler final : public Sampler {
 public:
  // `rule` selects one of the two rules. `rows` tells which rows are on this node, and prefetches
  // the others.
  AheadSampler(const SamplingRule& rule, TableId table, const Distribution& distribution,
               uint64_t seed, SampledRows& rows);

  // The keys will be used in the worker's steps from `first` up to, but not including, `last`.
  void prepare(Announcement& announcement, Clock first, Clock last) override;
  // Fills `keys` with the next keys of the announcement.
  void draw(Announcement& announcement, std::span<Key> keys) override;

 private:
  static constexpr size_t kBatch = 64;  // how many keys are checked at once

  // Fills the front of `keys` with keys whose rows are *available*, that is, usable without
  // waiting, and postpones the others that it meets. Returns how many keys it has filled in.
  size_t draw_available_keys(Announcement& announcement, std::span<Key> keys);

  const bool postpones_;
  const TableId table_;
  const Distribution& distribution_;
  SampledRows& rows_;
  Random random_;
  // For each key being checked: 1 if its row is available.
  std::array<uint8_t, kBatch> available_{};
};

}  // namespace hemiola
