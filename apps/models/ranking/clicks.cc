#include "models/ranking/clicks.h"

#include <cmath>
#include <numeric>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/number_text.h"

namespace hemiola {

// A counting sort, which needs no memory besides the result.
template <class EachClick>
void Clicks::fill(uint32_t users, uint32_t items, const EachClick& each_click) {
  item_count_ = items;
  first_.resize(users + size_t{2});
  each_click([&](size_t user, uint32_t) { ++first_[user + 2]; });
  std::partial_sum(first_.begin(), first_.end(), first_.begin());
  items_.resize(first_.back());
  each_click([&](size_t user, uint32_t item) { items_[first_[user + 1]++] = item; });
  first_.pop_back();
}

Clicks Clicks::transposed() const {
  Clicks other;
  other.fill(items(), users(), [&](auto&& emit) {
    for (uint32_t user = 0; user < users(); ++user) {
      for (const uint32_t item : of(user)) emit(item, user);
    }
  });
  other.weights_.resize(weights_.size());
  for (uint32_t user = 0; user < users() && !weights_.empty(); ++user) {
    for (size_t at = first_[user]; at < first_[user + 1]; ++at) {
      other.weights_[other.place_of(items_[at], user)] = weights_[at];
    }
  }
  return other;
}

Clicks Clicks::with_weights(const Ratings& ratings, float min_rating) {
  Clicks clicks(ratings, min_rating);
  clicks.weights_.resize(clicks.size());
  for (size_t i = 0; i < ratings.size(); ++i) {
    const float weight = ratings.value[i];
    if (weight < 0 || !std::isfinite(weight)) {
      throw Error("each click needs a weight of 0 or more, but one has " +
                  (weight < 0 ? number_text(weight) : "a missing or infinite weight"));
    }
    if (weight < min_rating) continue;
    clicks.weights_[clicks.place_of(ratings.user[i], ratings.item[i])] += weight;
  }
  return clicks;
}

Clicks::Clicks(const Ratings& ratings, float min_rating, const Clicks& excluded) {
  fill(ratings.users, ratings.items, [&](auto&& emit) {
    for (size_t i = 0; i < ratings.size(); ++i) {
      const uint32_t user = ratings.user[i], item = ratings.item[i];
      if (ratings.value[i] >= min_rating && !excluded.has(user, item)) emit(user, item);
    }
  });
  size_t kept = 0;
  for (uint32_t user = 0; user < ratings.users; ++user) {
    uint32_t *at = items_.data() + first_[user], *end = items_.data() + first_[user + 1];
    if (!std::is_sorted(at, end)) std::sort(at, end);
    first_[user] = kept;
    for (end = std::unique(at, end); at != end; ++at) items_[kept++] = *at;
  }
  items_.resize(first_.back() = kept);
}

}  // namespace hemiola
