// The sampling rules "independent" and "postponed". Both draw the keys in prepare(), and use all of
// them. "postponed" checks each key once, when its turn comes, and moves it to the end of the
// announcement if its row has not arrived.
#pragma once

#include <array>

#include "hemiola/table/sampling/sampler.h"

namespace hemiola {

class AheadSampler final : public Sampler {
 public:
  AheadSampler(const SamplingRule& rule, TableId table, const Distribution& distribution,
               uint64_t seed, SampledRows& rows);

  void prepare(Announcement& announcement, Clock first, Clock last) override;
  void draw(Announcement& announcement, std::span<Key> keys) override;

 private:
  static constexpr size_t kBatch = 64;  // how many keys are checked at once

  // Fills the front of `keys`, postponing unavailable ones, and returns how many it has filled in.
  size_t draw_available_keys(Announcement& announcement, std::span<Key> keys);

  const bool postpones_;
  const TableId table_;
  const Distribution& distribution_;
  SampledRows& rows_;
  Random random_;
  std::array<uint8_t, kBatch> available_{};
};

}  // namespace hemiola
