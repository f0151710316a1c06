#include "hemiola/core/distribution.h"

#include <fmt/format.h>

#include <cmath>
#include <utility>

#include "hemiola/unstable/core/check.h"

namespace hemiola {

Distribution::Distribution(const SamplerSpec& spec)
    : first_(static_cast<uint32_t>(spec.first.value)), count_(spec.count), weights_(spec.weights) {
  if (count_ == 0) throw Error("sampler `" + spec.name + "` has no keys to draw from");
  if (!weights_) return;
  if (weights_->size() != count_) {
    throw Error(fmt::format("sampler `{}` has {} weights for {} keys", spec.name, weights_->size(),
                            count_));
  }
  for (const float w : *weights_) {
    if (!(w >= 0) || !std::isfinite(w)) {
      throw Error("sampler `" + spec.name + "` has a weight that is negative or not finite");
    }
    total_ += w;
  }
  if (total_ <= 0) throw Error("sampler `" + spec.name + "` has no weight above zero");
  slots_.resize(count_);
  std::vector<double> share(count_);
  std::vector<uint32_t> small, large;
  for (uint32_t i = 0; i < count_; ++i) {
    share[i] = (*weights_)[i] / total_ * count_;
    (share[i] < 1 ? small : large).push_back(i);
  }
  while (!small.empty() && !large.empty()) {
    const uint32_t underfull = small.back(), overfull = large.back();
    small.pop_back();
    slots_[underfull] = {static_cast<uint32_t>(share[underfull] * 0x1.0p32), overfull};
    share[overfull] -= 1 - share[underfull];
    if (share[overfull] >= 1) continue;
    large.pop_back();
    small.push_back(overfull);
  }
  // The remaining slots are full, except for rounding errors. None belongs to a key of weight 0.
  for (const uint32_t i : large) slots_[i].other = i;
  for (const uint32_t i : small) slots_[i].other = i;
}

double Distribution::probability(Key key) const {
  if (key.value < first_ || key.value - first_ >= count_) return 0;
  return weights_ ? (*weights_)[key.value - first_] / total_ : 1.0 / count_;
}

}  // namespace hemiola
