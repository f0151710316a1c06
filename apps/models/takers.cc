#include "models/takers.h"

#include <algorithm>
#include <cmath>

namespace hemiola {
namespace {

constexpr uint64_t kMostPairs = 200'000;

// The weight of an item's popularity, relative to the choices of similar users.
constexpr float kCommon = 0.01F;

}  // namespace

Takers::Takers(const KnownItems& known, uint32_t items) : common_(items) {
  const auto apart = static_cast<uint32_t>(1 + known.pairs() / kMostPairs);
  for (uint32_t user = 0; user < known.users(); user += apart) {
    const auto begin = static_cast<uint32_t>(taken_.size());
    for (const uint32_t item : known.of(user)) {
      if (item < items) taken_.push_back(item);
    }
    const auto end = static_cast<uint32_t>(taken_.size());
    if (end > begin) people_.push_back({user, begin, end});
  }
  const auto all = static_cast<float>(std::max(1U, known.users()));
  for (uint32_t item = 0; item < items; ++item) {
    common_[item] = kCommon * static_cast<float>(std::max(1U, known.takers(item))) / all;
  }
}

std::vector<float> Takers::log_chances(uint32_t user, std::span<const uint32_t> taken) const {
  std::vector<uint8_t> mine(common_.size());
  for (const uint32_t item : taken) {
    if (item < mine.size()) mine[item] = 1;
  }
  std::vector<float> chances(common_.size());
  float all = 0;
  for (const Person& person : people_) {
    if (person.user == user) continue;
    const std::span theirs = std::span(taken_).subspan(person.begin, person.end - person.begin);
    uint32_t both = 0;
    for (const uint32_t item : theirs) both += mine[item];
    if (both == 0) continue;
    const float cosine = static_cast<float>(both) / std::sqrt(static_cast<float>(theirs.size()) *
                                                              static_cast<float>(taken.size()));
    const float weight = cosine * cosine * cosine;
    for (const uint32_t item : theirs) chances[item] += weight;
    all += weight;
  }
  const float scale = all > 0 ? 1 / all : 0;
  for (size_t i = 0; i < chances.size(); ++i) {
    chances[i] = std::log(chances[i] * scale + common_[i]);
  }
  return chances;
}

}  // namespace hemiola
