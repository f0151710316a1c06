// The click matrix in CSR form: for each user, the sorted list of clicked items.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <vector>

#include "data/ratings/ratings.h"

namespace hemiola {

// Returns how many of the ascending values in `sorted` are at most `value`.
// The binary search is branch-free, because its branches could not be predicted.
template <class T>
size_t count_up_to(std::span<const T> sorted, T value) {
  if (sorted.empty()) return 0;
  size_t at = 0;
  for (size_t n = sorted.size(); n > 1; n -= n / 2)
    at = value >= sorted[at + n / 2] ? at + n / 2 : at;
  return at + (value >= sorted[at]);
}

class Clicks {
 public:
  Clicks() {}
  // Makes a click of each rating of at least `min_rating`, unless `excluded` has it.
  Clicks(const Ratings& ratings, float min_rating, const Clicks& excluded = {});

  // Like the constructor, but the value of each rating is the weight of its click, and the weights
  // of a repeated click add up. Throws Error if a value is negative, infinite or NaN.
  static Clicks with_weights(const Ratings& ratings, float min_rating);

  Clicks transposed() const;

  uint32_t items() const { return item_count_; }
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
  // The weights of the clicks in of(user). It is empty if the clicks have no weights.
  std::span<const float> weights_of(uint32_t user) const {
    if (weights_.empty() || user >= users()) return {};
    return {weights_.data() + first_[user], weights_.data() + first_[user + 1]};
  }
  // The weight of one click, or 1 if the clicks have no weights. REQUIRES: has(user, item).
  float weight(uint32_t user, uint32_t item) const {
    return weights_.empty() ? 1 : weights_[place_of(user, item)];
  }
  // The first user whose clicks begin at or after this position in the list of all clicks.
  uint32_t user_from(size_t click) const {
    return static_cast<uint32_t>(std::ranges::lower_bound(first_, click) - first_.begin());
  }

 private:
  template <class EachClick>
  void fill(uint32_t users, uint32_t items, const EachClick& each_click);
  size_t place_of(uint32_t user, uint32_t item) const {
    return first_[user] + count_up_to(of(user), item) - 1;
  }

  uint32_t item_count_ = 0;
  std::vector<size_t> first_;  // where each user's items begin in items_, then items_.size()
  std::vector<uint32_t> items_;
  std::vector<float> weights_;  // one for each of items_, or none
};

}  // namespace hemiola
