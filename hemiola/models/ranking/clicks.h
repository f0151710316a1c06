// Who clicked what.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <vector>

#include "hemiola/data/ratings.h"

namespace hemiola {

// How many of the rising values are at most this one. It searches without jumps, which a processor
// could not guess.
template <class T>
size_t count_up_to(std::span<const T> rising, T value) {
  if (rising.empty()) return 0;
  size_t at = 0;
  for (size_t n = rising.size(); n > 1; n -= n / 2)
    at = value >= rising[at + n / 2] ? at + n / 2 : at;
  return at + (value >= rising[at]);
}

class Clicks {
 public:
  Clicks() = default;
  // Ratings of at least `least`, but for the clicks that `others` has too.
  Clicks(const Ratings& ratings, float least, const Clicks& others = {});

  uint32_t users() const { return first_.empty() ? 0 : static_cast<uint32_t>(first_.size() - 1); }
  size_t size() const { return items_.size(); }

  // The items that a user clicked: each once, in ascending order.
  std::span<const uint32_t> of(uint32_t user) const {
    if (user >= users()) return {};
    return {items_.data() + first_[user], items_.data() + first_[user + 1]};
  }
  bool has(uint32_t user, uint32_t item) const {
    const auto items = of(user);
    const size_t up_to = count_up_to(items, item);
    return up_to > 0 && items[up_to - 1] == item;
  }

 private:
  std::vector<size_t> first_;  // of a user's items, and the end
  std::vector<uint32_t> items_;
};

}  // namespace hemiola
