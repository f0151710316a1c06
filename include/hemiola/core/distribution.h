// Draws keys with given weights by the alias method (Walker 1977, Vose 1991), which needs one
// random number and one array lookup for a draw.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/core/types.h"

namespace hemiola {

// Describes a distribution over the keys first .. first + count - 1 of a table, in which the
// probability of a key is proportional to its weight.
struct SamplerSpec {
  std::string name;  // for error messages
  TableId table;
  Key first;
  uint32_t count = 0;
  // Indexed by key - first. Null gives the uniform distribution.
  std::shared_ptr<const std::vector<float>> weights;
  // About how many keys are drawn for each example alone. By default, a distributed table uses a
  // draw that many times, up to 16, so that it fetches fewer rows (the setting sync.sampling).
  uint32_t draws_per_example = 1;
};

// A Distribution needs 8 bytes per key, or none if it is uniform.
//
// Thread safety: it is immutable, so threads may share it if each has its own Random.
class Distribution {
 public:
  // Throws Error if `spec.count` is 0 or differs from the number of weights, if all weights are 0,
  // or if a weight is negative or not finite.
  explicit Distribution(const SamplerSpec& spec);

  Key draw(Random& random) const {
    const uint64_t bits = random();
    const auto place = static_cast<uint32_t>((bits >> 32) * count_ >> 32);
    if (slots_.empty()) return Key{first_ + place};
    // This selects with a mask, because the processor could not predict a branch here.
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
    // The slot yields its own key with probability keep / 2^32, and otherwise its alias `other`.
    uint32_t keep = UINT32_MAX;
    uint32_t other = 0;  // relative to the first key
  };

  uint32_t first_;
  uint32_t count_;
  double total_ = 0;  // the sum of the weights
  std::shared_ptr<const std::vector<float>> weights_;
  std::vector<Slot> slots_;
};

}  // namespace hemiola
