// Draws random keys of the rows of a distributed parameter table, for example as negative samples.
// This is the method that the user selects as "local" (options/sampling.h). It restricts the given
// distribution of keys to the rows that are *available*, that is, usable without waiting for
// another node.
//
// Usually it uses rejection sampling: it draws until it finds a row that is available, which gives
// exactly the restricted distribution. When that takes more than about kTries draws for a key, it
// builds an index: an alias table over the keys that are available. A draw from the index is
// rejected if its row is no longer available, and rows that have become available since cannot be
// drawn until the index is rebuilt. For a distribution of n keys, that happens after n / 8
// rejections (at least 64) or n / 2 draws (at least 1,024). Spread over the draws, rebuilding costs
// a few nanoseconds each. When no row is available, the sampler draws from the whole distribution.
#pragma once

#include <array>
#include <optional>

#include "hemiola/table/sampling/sampler.h"

namespace hemiola {

class LocalSampler final : public Sampler {
 public:
  // `rows` tells the sampler which rows are available.
  LocalSampler(TableId table, const Distribution& distribution, uint64_t seed, SampledRows& rows);

  // An Announcement is a worker's advance request for some draws, and the two Clocks are the range
  // of training steps for which they are meant. This sampler needs no preparation.
  void prepare(Announcement&, Clock, Clock) override {}
  // Fills `keys` with random keys, and ignores `announcement`.
  void draw(Announcement& announcement, std::span<Key> keys) override;

  // The method by which keys are currently drawn: by rejection sampling, from the index, or from
  // the whole distribution because no row is available.
  enum class DrawMethod : uint8_t { rejection, index, unrestricted };
  DrawMethod method() const { return method_; }
  // How often the index was built.
  uint64_t builds() const { return builds_; }

 private:
  static constexpr size_t kBatch = 64;  // the most candidates that are drawn at once
  static constexpr uint64_t kTries = 8;
  static constexpr uint64_t kWindow = 1024;  // AcceptanceRate halves its counts at this many draws

  // The acceptance rate of draws. add() counts `t` more draws, of which `a` were accepted.
  struct AcceptanceRate {
    uint64_t tried = 0, accepted = 0;
    void add(uint64_t t, uint64_t a);
    // Whether the rate is below 1 / n. False while fewer than kWindow / 4 draws are counted.
    bool below_one_in(uint64_t n) const;
  };

  // One function for each DrawMethod. They write to the beginning of `keys`, and return how many
  // they wrote.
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
  std::array<uint8_t, kBatch> available_{};  // for each of candidates_: 1 if its row is available
};

}  // namespace hemiola
