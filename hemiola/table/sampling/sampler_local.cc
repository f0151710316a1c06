#include "hemiola/table/sampling/sampler_local.h"

#include <algorithm>

namespace hemiola {
namespace {

// If the distribution has few keys, these are the numbers of draws and of rejections after which
// the index is rebuilt.
constexpr uint64_t kMinDrawsPerIndex = 1024;
constexpr uint64_t kMinRejectionsPerIndex = 64;

}  // namespace

LocalSampler::LocalSampler(TableId table, const Distribution& distribution, uint64_t seed,
                           SampledRows& rows)
    : table_(table), distribution_(distribution), rows_(rows), random_(seed) {}

void LocalSampler::draw(Announcement&, std::span<Key> keys) {
  while (!keys.empty()) {
    const size_t n = method_ == DrawMethod::rejection ? draw_rejecting(keys)
                     : method_ == DrawMethod::index   ? draw_from_index(keys)
                                                      : draw_unrestricted(keys);
    keys = keys.subspan(n);
  }
}

// Building an index visits every key, so it is put off until the rejections have cost about as
// much. The total cost is then at most twice that of the better of the two methods.
size_t LocalSampler::draw_rejecting(std::span<Key> keys) {
  const uint64_t expected_tries =
      keys.size() * (acceptance_.tried + 1) / (acceptance_.accepted + 1);
  const size_t n = std::clamp<uint64_t>(expected_tries, 1, kBatch);
  for (size_t i = 0; i < n; ++i) candidates_[i] = distribution_.draw(random_);
  const size_t drawn = keep_available_keys(n, keys);
  const uint64_t rejection_limit =
      std::max<uint64_t>(kMinRejectionsPerIndex, distribution_.count() / 4);
  if (rejected_ >= rejection_limit && acceptance_.below_one_in(kTries)) build_index();
  return drawn;
}

size_t LocalSampler::draw_from_index(std::span<Key> keys) {
  const size_t n = std::min(keys.size(), kBatch);
  for (size_t i = 0; i < n; ++i) candidates_[i] = index_keys_[index_->draw(random_).value];
  const size_t drawn = keep_available_keys(n, keys);
  index_uses_ -= std::min<uint64_t>(index_uses_, n);
  const uint64_t rejection_limit =
      std::max<uint64_t>(kMinRejectionsPerIndex, distribution_.count() / 8);
  if (index_uses_ == 0 || rejected_ >= rejection_limit) build_index();
  return drawn;
}

size_t LocalSampler::draw_unrestricted(std::span<Key> keys) {
  const size_t n = std::min(keys.size(), kBatch);
  for (Key& key : keys.first(n)) key = distribution_.draw(random_);
  rows_.is_available(table_, keys.first(n), std::span(available_).first(n));
  index_uses_ -= std::min<uint64_t>(index_uses_, n);
  if (std::find(available_.begin(), available_.begin() + n, 1) != available_.begin() + n) {
    method_ = DrawMethod::rejection;
  } else if (index_uses_ == 0) {
    build_index();
  }
  return n;
}

// The acceptance rate counts all candidates, including those that no longer fit into `keys`.
size_t LocalSampler::keep_available_keys(size_t tried, std::span<Key> keys) {
  rows_.is_available(table_, std::span(candidates_).first(tried),
                     std::span(available_).first(tried));
  size_t kept = 0, accepted = 0;
  for (size_t i = 0; i < tried; ++i) {
    if (kept < keys.size()) keys[kept] = candidates_[i];
    const size_t available = available_[i];
    accepted += available;
    kept += available & static_cast<size_t>(kept < keys.size());
  }
  acceptance_.add(tried, accepted);
  rejected_ += tried - accepted;
  return kept;
}

void LocalSampler::build_index() {
  ++builds_;
  acceptance_ = {};
  rejected_ = 0;
  index_uses_ = std::max<uint64_t>(kMinDrawsPerIndex, distribution_.count() / 2);
  index_keys_.clear();
  const auto weights = std::make_shared<std::vector<float>>();
  double mass = 0;
  const uint32_t first = distribution_.first().value, end = first + distribution_.count();
  for (uint32_t key = first; key < end;) {
    const size_t n = std::min<size_t>(kBatch, end - key);
    for (size_t i = 0; i < n; ++i) candidates_[i] = Key{key++};
    rows_.is_available(table_, std::span(candidates_).first(n), std::span(available_).first(n));
    for (size_t i = 0; i < n; ++i) {
      const double p = available_[i] != 0 ? distribution_.probability(candidates_[i]) : 0;
      if (p <= 0) continue;
      mass += p;
      index_keys_.push_back(candidates_[i]);
      weights->push_back(static_cast<float>(p));
    }
  }
  method_ = mass <= 0             ? DrawMethod::unrestricted
            : mass * kTries > 2.0 ? DrawMethod::rejection
                                  : DrawMethod::index;
  if (method_ != DrawMethod::index) return index_.reset();
  const auto count = static_cast<uint32_t>(index_keys_.size());
  const bool is_uniform = distribution_.uniform();
  index_.emplace(SamplerSpec{"local", table_, Key{0}, count, is_uniform ? nullptr : weights});
}

void LocalSampler::AcceptanceRate::add(uint64_t t, uint64_t a) {
  tried += t;
  accepted += a;
  if (tried < kWindow) return;
  tried /= 2;
  accepted /= 2;
}

bool LocalSampler::AcceptanceRate::below_one_in(uint64_t n) const {
  return tried >= kWindow / 4 && accepted * n < tried;
}

}  // namespace hemiola
