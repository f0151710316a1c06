// The top-k codec. A message holds the selected values in index order, followed by the gap from
// each index to the previous one in LEB128 (7 bits per byte, lowest first, with the top bit set if
// more follow).
#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <cmath>
#include <cstring>

#include "hemiola/codec/kinds.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

// Magnitudes are ordered like their bits, and values that are not finite are the largest.
uint32_t magnitude(float x) { return std::bit_cast<uint32_t>(x) & 0x7fffffffu; }

// A histogram bin holds the magnitudes with the same exponent and top three mantissa bits.
constexpr unsigned kBinShift = 20;
constexpr size_t kBins = 1u << (31 - kBinShift);

struct MagnitudeThreshold {
  uint32_t min_magnitude = 0;  // values of this magnitude or more are candidates
  size_t candidates = 0;
};

// Finds the highest bin such that it and the bins above it hold at least k values. In short
// vectors, all values are candidates.
MagnitudeThreshold find_threshold(std::span<const float> x, size_t k) {
  if (x.size() <= 2 * kBins) return {0, x.size()};
  // Each bin has four counters, because consecutive values often fall into the same bin and their
  // increments would otherwise be serialised.
  std::vector<std::array<uint32_t, 4>> count(kBins);
  for (size_t i = 0; i < x.size(); ++i) ++count[magnitude(x[i]) >> kBinShift][i % 4];
  size_t sum = 0;
  for (size_t bin = kBins; bin-- > 0;) {
    for (const uint32_t c : count[bin]) sum += c;
    if (sum >= k) return {static_cast<uint32_t>(bin << kBinShift), sum};
  }
  HEMIOLA_CHECK(false);
}

// The indices of the k largest magnitudes in ascending order. Among equals the first are taken.
std::vector<uint32_t> largest_indices(std::span<const float> x, size_t k) {
  const MagnitudeThreshold threshold = find_threshold(x, k);
  // There is one spare slot, because the loop writes each index before it tests the value.
  std::vector<uint32_t> indices(threshold.candidates + 1);
  size_t count = 0;
  for (size_t i = 0; i < x.size(); ++i) {
    indices[count] = static_cast<uint32_t>(i);
    count += magnitude(x[i]) >= threshold.min_magnitude;
  }
  indices.resize(count);
  if (count == k) return indices;

  const auto ranks_before = [&](uint32_t a, uint32_t b) {
    const uint32_t left = magnitude(x[a]), right = magnitude(x[b]);
    return left != right ? left > right : a < b;
  };
  std::vector<uint32_t> order = indices;
  std::nth_element(order.begin(), order.begin() + static_cast<ptrdiff_t>(k - 1), order.end(),
                   ranks_before);
  const uint32_t last = order[k - 1];
  std::erase_if(indices, [&](uint32_t i) { return ranks_before(last, i); });
  return indices;
}

std::byte* put_gap(std::byte* at, uint32_t gap) {
  for (; gap >= 128; gap >>= 7) *at++ = static_cast<std::byte>(gap | 128);
  *at++ = static_cast<std::byte>(gap);
  return at;
}

// next() returns false if the bytes run out or a gap takes more than 5 bytes.
class GapReader {
 public:
  explicit GapReader(std::span<const std::byte> bytes)
      : at_(bytes.data()), end_(at_ + bytes.size()) {}

  bool next(uint64_t& gap) {
    gap = 0;
    for (unsigned shift = 0; at_ != end_ && shift < 35; shift += 7) {
      const auto byte = static_cast<uint64_t>(*at_++);
      gap |= (byte & 127) << shift;
      if (byte < 128) return true;
    }
    return false;
  }

  bool finished() const { return at_ == end_; }

 private:
  const std::byte* at_;
  const std::byte* end_;
};

class TopkCodec final : public Codec {
 public:
  explicit TopkCodec(double share) : share_(share) { HEMIOLA_CHECK(share > 0 && share <= 1); }

  size_t encode(std::span<const float> x, Random&, std::span<std::byte> out) const override {
    HEMIOLA_CHECK(out.size() >= bytes_for(x.size()));
    const size_t k = count_of(x.size());
    if (k == 0) return 0;
    std::byte* value = out.data();
    std::byte* gap = value + k * sizeof(float);
    uint32_t next = 0;  // the index after the previous one
    for (const uint32_t index : largest_indices(x, k)) {
      std::memcpy(value, &x[index], sizeof(float));
      value += sizeof(float);
      gap = put_gap(gap, index - next);
      next = index + 1;
    }
    return static_cast<size_t>(gap - out.data());
  }

  DecodeError decode_into(std::span<const std::byte> message, size_t n,
                          const DecodeInto& into) const override {
    if (const DecodeError refused = check(message, n); !refused.empty()) return refused;
    if (!into.add) std::fill_n(into.out, n, 0.0f);
    for_each(message, n, [&](size_t index, float value) {
      into.out[index] = into.add ? into.out[index] + into.weight * value : value;
    });
    return {};
  }

  // A gap that takes j + 1 bytes skips at least 128^j indices.
  size_t bytes_for(size_t n) const override {
    const size_t k = count_of(n);
    size_t bytes = k * sizeof(float) + k;
    for (unsigned shift = 7; shift < 35; shift += 7) bytes += std::min(k, n >> shift);
    return bytes;
  }

  double error_bound(size_t n) const override {
    return n == 0 ? 0 : 1 - static_cast<double>(count_of(n)) / static_cast<double>(n);
  }

  bool biased() const override { return true; }

 private:
  size_t count_of(size_t n) const {
    const double exact = share_ * static_cast<double>(n);
    return std::min(n, static_cast<size_t>(std::ceil(exact * (1 - 1e-12))));
  }

  DecodeError check(std::span<const std::byte> message, size_t n) const {
    const size_t k = count_of(n);
    if (message.size() < k * sizeof(float)) return "a topk message is too short for its values";
    GapReader gaps(message.subspan(k * sizeof(float)));
    uint64_t next = 0, gap = 0;
    for (size_t i = 0; i < k; ++i) {
      if (!gaps.next(gap)) return "a topk message has truncated indices";
      next += gap + 1;
      if (next > n) return "a topk message has an index beyond the end of the vector";
    }
    return gaps.finished() ? DecodeError() : "a topk message has extra data after its last index";
  }

  template <class Take>
  void for_each(std::span<const std::byte> message, size_t n, const Take& take) const {
    const size_t k = count_of(n);
    GapReader gaps(message.subspan(k * sizeof(float)));
    uint64_t next = 0, gap = 0;
    for (size_t i = 0; i < k; ++i) {
      float value;
      std::memcpy(&value, message.data() + i * sizeof(float), sizeof(float));
      gaps.next(gap);
      take(next + gap, value);
      next += gap + 1;
    }
  }

  const double share_;
};

}  // namespace

std::unique_ptr<const Codec> topk_codec(double share) { return std::make_unique<TopkCodec>(share); }

}  // namespace hemiola
