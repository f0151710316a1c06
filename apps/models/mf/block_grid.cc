#include "models/mf/block_grid.h"

#include <algorithm>
#include <cmath>
#include <vector>

#include "hemiola/core/random.h"

namespace hemiola {

void MfBlockGrid::build(const RatingSpans& ratings, uint32_t user_groups, uint32_t item_groups,
                        uint64_t seed) {
  user_groups_ = user_groups;
  item_groups_ = item_groups;
  ratings_.resize(ratings.size());
  offset_.resize(size_t{user_groups} * item_groups + 1);
  const auto block_of = [&](size_t i) {
    return size_t{ratings.users[i] % user_groups} * item_groups + ratings.items[i] % item_groups;
  };
  for (size_t i = 0; i < ratings.size(); ++i) ++offset_[block_of(i) + 1];
  for (size_t b = 1; b < offset_.size(); ++b) offset_[b] += offset_[b - 1];

  // The sums of the ratings' differences from the first rating, and of their squares.
  double sum = 0, squares = 0;
  std::vector<uint64_t> next(offset_.begin(), offset_.end() - 1);
  for (size_t i = 0; i < ratings.size(); ++i) {
    ratings_[next[block_of(i)]++] = {ratings.users[i] / user_groups, ratings.items[i] / item_groups,
                                     ratings.values[i]};
    const double difference = double{ratings.values[i]} - ratings.values[0];
    sum += difference, squares += difference * difference;
  }
  const auto count = static_cast<double>(std::max<size_t>(1, ratings.size()));
  const double mean = sum / count;
  mean_ = static_cast<float>(ratings.size() > 0 ? ratings.values[0] + mean : 0);
  deviation_ = static_cast<float>(std::sqrt(std::max(0.0, squares / count - mean * mean)));
  if (ratings.size() > 0) {
    const auto [lowest, highest] = std::ranges::minmax(ratings.values);
    lowest_ = lowest, highest_ = highest;
  }
  for (uint32_t b = 0; b < blocks(); ++b) {
    Random random(mix(seed, b));
    std::span<MfRating> part(ratings_.data() + offset_[b], offset_[b + 1] - offset_[b]);
    shuffle(part, random);
  }
}

}  // namespace hemiola
