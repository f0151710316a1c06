#include "hemiola/models/ranking/clicks.h"

#include <numeric>

namespace hemiola {

// Sorts by counting, so that it needs no memory beside its own.
Clicks::Clicks(const Ratings& ratings, float least, const Clicks& others)
    : first_(ratings.users + size_t{1}) {
  const auto each_click = [&](auto&& use) {
    for (size_t i = 0; i < ratings.size(); ++i) {
      const uint32_t user = ratings.user[i], item = ratings.item[i];
      if (ratings.value[i] >= least && !others.has(user, item)) use(user, item);
    }
  };
  each_click([&](uint32_t user, uint32_t) { ++first_[user]; });
  std::partial_sum(first_.begin(), first_.end(), first_.begin());
  items_.resize(first_.back());
  each_click([&](uint32_t user, uint32_t item) { items_[--first_[user]] = item; });
  size_t kept = 0;
  for (uint32_t user = 0; user < ratings.users; ++user) {
    uint32_t *at = items_.data() + first_[user], *end = items_.data() + first_[user + 1];
    std::sort(at, end);
    first_[user] = kept;
    for (end = std::unique(at, end); at != end; ++at) items_[kept++] = *at;
  }
  items_.resize(first_.back() = kept);
}

}  // namespace hemiola
