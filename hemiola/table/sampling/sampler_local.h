// The sampling rule "local", which restricts the distribution to the available rows, if there are
// any.
//
// It uses rejection sampling, which is exact. When that takes more than about kTries draws per key,
// it builds an index: an alias table over the available keys. Rows that become available later
// cannot be drawn until the index is rebuilt, which for n keys happens after n / 8 rejections (at
// least 64) or n / 2 draws (at least 1,024).
#pragma once

#include <array>
#include <optional>

#include "hemiola/table/sampling/sampler.h"

namespace hemiola {

class LocalSampler final : public Sampler {
 public:
  LocalSampler(TableId table, const Distribution& distribution, uint64_t seed, SampledRows& rows);

  void prepare(Announcement&, Clock, Clock) override {}
  void draw(Announcement& announcement, std::span<Key> keys) override;

  enum class DrawMethod : uint8_t { rejection, index, unrestricted };
  DrawMethod method() const { return method_; }
  // How often the index was built.
  uint64_t builds() const { return builds_; }

 private:
  static constexpr size_t kBatch = 64;  // the most candidates that are drawn at once
  static constexpr uint64_t kTries = 8;
  static constexpr uint64_t kWindow = 1024;  // AcceptanceRate halves its counts at this many draws

  struct AcceptanceRate {
    uint64_t tried = 0, accepted = 0;
    void add(uint64_t t, uint64_t a);
    // Whether the rate is below 1 / n. False while fewer than kWindow / 4 draws are counted.
    bool below_one_in(uint64_t n) const;
  };

  // These write to the beginning of `keys`, and return how many they wrote.
  size_t draw_rejecting(std::span<Key> keys);
  size_t draw_from_index(std::span<Key> keys);
  size_t draw_unrestricted(std::span<Key> keys);
  // Copies to `keys` those of the first `tried` candidates_ that are available.
  size_t keep_available_keys(size_t tried, std::span<Key> keys);
  void build_index();

  const TableId table_;
  const Distribution& distribution_;
  SampledRows& rows_;
  Random random_;
  DrawMethod method_ = DrawMethod::rejection;
  AcceptanceRate acceptance_;  // of recent draws since the last build
  uint64_t rejected_ = 0;      // draws rejected since the last build
  uint64_t index_uses_ = 0;    // draws that remain until the index is rebuilt
  uint64_t builds_ = 0;
  std::vector<Key> index_keys_;        // the keys that were available when the index was built
  std::optional<Distribution> index_;  // over positions in index_keys_
  std::array<Key, kBatch> candidates_;
  std::array<uint8_t, kBatch> available_{};
};

}  // namespace hemiola
