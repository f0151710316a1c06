// Two rules for drawing random keys (row ids), such as negative samples: "independent" and
// "postponed" (options/sampling.h). Both draw the keys as soon as the worker announces with
// prepare() that it will need them, and prefetch their rows.
//
// "independent" returns the keys in the order in which they were drawn. "postponed" checks each key
// once, and moves it to the end if its row has not reached this node yet. Both use every key that
// was drawn, so the frequencies over a whole announcement follow the distribution.
#pragma once

#include <array>

#include "hemiola/table/sampling/sampler.h"

namespace hemiola {

class AheadSampler final : public Sampler {
 public:
  AheadSampler(const SamplingRule& rule, TableId table, const Distribution& distribution,
               uint64_t seed, SampledRows& rows);

  // The keys will be used in the worker's steps from `first` up to, but not including, `last`.
  void prepare(Announcement& announcement, Clock first, Clock last) override;
  void draw(Announcement& announcement, std::span<Key> keys) override;

 private:
  static constexpr size_t kBatch = 64;  // keys looked at in one go

  // "Here" means that a key's row can be used without waiting.
  size_t draw_those_here(Announcement& announcement, std::span<Key> keys);

  const bool postpones_;
  const TableId table_;
  const Distribution& distribution_;
  SampledRows& rows_;
  Random random_;
  std::array<uint8_t, kBatch> here_{};
};

}  // namespace hemiola
