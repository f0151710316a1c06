// The sampling rule "local" (options/sampling.h): draws random keys of a table's rows, for example
// as negative samples. It restricts the distribution to the rows that are *here*, that is, usable
// on this node without waiting.
//
// Usually it uses rejection sampling: it draws until it finds a row that is here, which is exact.
// When that takes more than about kTries draws for a key, it builds an index: an alias table over
// the keys that are here. A draw from the index is rejected if its row has left; rows that came
// later are missing until the next index. The index is rebuilt when too many draws are rejected,
// and also after half as many draws as the distribution has keys. Spread over those draws,
// rebuilding costs a few nanoseconds each. When no row is here, it draws from the whole
// distribution.
#pragma once

#include <array>
#include <optional>

#include "hemiola/table/sampling/sampler.h"

namespace hemiola {

class LocalSampler final : public Sampler {
 public:
  LocalSampler(TableId table, const Distribution& distribution, uint64_t seed, SampledRows& rows);

  // An Announcement is a worker's advance request for some draws. This rule needs no preparation.
  void prepare(Announcement&, Clock, Clock) override {}
  void draw(Announcement& announcement, std::span<Key> keys) override;

  // The method by which keys are currently drawn.
  enum class Way : uint8_t { rejection, index, nothing_here };
  Way way() const { return way_; }
  // How often the index was built.
  uint64_t builds() const { return builds_; }

 private:
  static constexpr size_t kBatch = 64;
  static constexpr uint64_t kTries = 8;
  static constexpr uint64_t kWindow = 1024;  // after this many draws older ones count half

  // The acceptance rate of draws.
  struct Share {
    uint64_t tried = 0, accepted = 0;
    void add(uint64_t t, uint64_t a);
    bool below_one_in(uint64_t n) const;
  };

  // One method for each Way. They write to the beginning of `keys`, and return how many they wrote.
  size_t draw_rejecting(std::span<Key> keys);
  size_t draw_from_index(std::span<Key> keys);
  size_t draw_anyway(std::span<Key> keys);
  // Copies to `keys` those of the first `tried` candidates_ that are here.
  size_t keep_those_here(size_t tried, std::span<Key> keys);
  void build_index();

  const TableId table_;
  const Distribution& distribution_;
  SampledRows& rows_;
  Random random_;
  Way way_ = Way::rejection;
  Share share_;              // of recent draws since the last build
  uint64_t rejected_ = 0;    // since the last build
  uint64_t index_uses_ = 0;  // draws that the index is still good for
  uint64_t builds_ = 0;
  std::vector<Key> index_keys_;
  std::optional<Distribution> index_;  // over places in index_keys_
  std::array<Key, kBatch> candidates_;
  std::array<uint8_t, kBatch> here_{};
};

}  // namespace hemiola
