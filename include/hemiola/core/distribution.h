// A distribution over the keys of a table, for draws such as negative samples.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/core/types.h"

namespace hemiola {

// Draws the keys first .. first + count - 1 in proportion to their weights.
struct SamplerSpec {
  std::string name;
  TableId table;
  Key first;
  uint32_t count = 0;
  std::shared_ptr<const std::vector<float>> weights;  // by key - first; nullptr: uniform
};

// Draws in constant time (Walker 1977, Vose 1991). 8 bytes per key with weights, none without.
//
// Thread safety: immutable; each caller brings its own Random.
class Distribution {
 public:
  // Throws Error when there is nothing to draw, or a weight is negative or not finite.
  explicit Distribution(const SamplerSpec& spec);

  Key draw(Random& random) const {
    const uint64_t bits = random();
    const auto place = static_cast<uint32_t>((bits >> 32) * count_ >> 32);
    if (slots_.empty()) return Key{first_ + place};
    // A mask, because the processor could not predict a branch here.
    const Slot slot = slots_[place];
    const uint32_t is_other = -uint32_t{static_cast<uint32_t>(bits) >= slot.keep};
    return Key{first_ + (place ^ ((place ^ slot.other) & is_other))};
  }

  double probability(Key key) const;
  uint32_t count() const { return count_; }
  Key first() const { return Key{first_}; }
  bool uniform() const { return slots_.empty(); }

 private:
  struct Slot {
    uint32_t keep = UINT32_MAX;  // the place itself is drawn keep times in 2^32, else `other`
    uint32_t other = 0;
  };

  uint32_t first_;
  uint32_t count_;
  double total_ = 0;
  std::shared_ptr<const std::vector<float>> weights_;
  std::vector<Slot> slots_;
};

}  // namespace hemiola
