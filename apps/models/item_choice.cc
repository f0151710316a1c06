#include "models/item_choice.h"

#include <algorithm>
#include <cmath>

namespace hemiola {
namespace {

// With more (user, item) pairs than this, only a sample of the users is kept.
constexpr uint64_t kMaxPairs = 200'000;

// The weight of an item's popularity, relative to the choices of similar users.
constexpr float kPopularityWeight = 0.01F;

}  // namespace

ItemChoice::ItemChoice(const KnownItems& known, uint32_t items) : popularity_(items) {
  const auto stride = static_cast<uint32_t>(1 + known.pairs() / kMaxPairs);
  for (uint32_t user = 0; user < known.users(); user += stride) {
    const auto begin = static_cast<uint32_t>(items_.size());
    for (const uint32_t item : known.of(user)) {
      if (item < items) items_.push_back(item);
    }
    const auto end = static_cast<uint32_t>(items_.size());
    if (end > begin) users_.push_back({user, begin, end});
  }
  const auto user_count = static_cast<float>(std::max(1U, known.users()));
  for (uint32_t item = 0; item < items; ++item) {
    popularity_[item] =
        kPopularityWeight * static_cast<float>(std::max(1U, known.user_count(item))) / user_count;
  }
}

std::vector<float> ItemChoice::log_probabilities(uint32_t user,
                                                 std::span<const uint32_t> taken) const {
  std::vector<uint8_t> is_taken(popularity_.size());
  for (const uint32_t item : taken) {
    if (item < is_taken.size()) is_taken[item] = 1;
  }
  std::vector<float> probabilities(popularity_.size());
  float total_weight = 0;
  for (const SampledUser& other : users_) {
    if (other.user == user) continue;
    const std::span other_items = std::span(items_).subspan(other.begin, other.end - other.begin);
    uint32_t shared_items = 0;
    for (const uint32_t item : other_items) shared_items += is_taken[item];
    if (shared_items == 0) continue;
    const float cosine =
        static_cast<float>(shared_items) /
        std::sqrt(static_cast<float>(other_items.size()) * static_cast<float>(taken.size()));
    const float weight = cosine * cosine * cosine;
    for (const uint32_t item : other_items) probabilities[item] += weight;
    total_weight += weight;
  }
  const float scale = total_weight > 0 ? 1 / total_weight : 0;
  for (size_t i = 0; i < probabilities.size(); ++i) {
    probabilities[i] = std::log(probabilities[i] * scale + popularity_[i]);
  }
  return probabilities;
}

}  // namespace hemiola
