#include "hemiola/codec/zero_skipping.h"

#include <algorithm>
#include <bit>
#include <cstring>

namespace hemiola {
namespace {

constexpr size_t kWordBytes = 4, kWordsPerMask = 32;

size_t masks_for(size_t words) { return (words + kWordsPerMask - 1) / kWordsPerMask; }

uint32_t word_at(const std::byte* words, size_t index) {
  uint32_t word;
  std::memcpy(&word, words + index * kWordBytes, kWordBytes);
  return word;
}

size_t count_zeros(const std::byte* words, size_t count) {
  uint32_t zeros = 0;
  for (size_t i = 0; i < count; ++i) zeros += word_at(words, i) == 0;
  return zeros;
}

}  // namespace

std::optional<size_t> size_without_zeros(std::span<const std::byte> plain) {
  // Most data is dense, which a sample shows at little cost.
  constexpr size_t kSampledRuns = 16, kRunWords = 16;
  const size_t words = plain.size() / kWordBytes, stride = words / kSampledRuns;
  size_t sampled_zeros = 0;
  for (size_t run = 0; run < kSampledRuns && stride >= kRunWords; ++run)
    sampled_zeros += count_zeros(plain.data() + run * stride * kWordBytes, kRunWords);
  if (stride >= kRunWords && sampled_zeros < kSampledRuns * kRunWords / 16) return std::nullopt;

  const size_t coded = masks_for(words) + words - count_zeros(plain.data(), words);
  return 8 * coded <= 7 * words && words > 0 ? std::optional(coded * kWordBytes) : std::nullopt;
}

void skip_zeros(std::span<const std::byte> plain, std::span<std::byte> coded) {
  const size_t words = plain.size() / kWordBytes;
  std::byte* to = coded.data() + masks_for(words) * kWordBytes;
  for (size_t m = 0; m < masks_for(words); ++m) {
    const std::byte* const from = plain.data() + m * kWordsPerMask * kWordBytes;
    const size_t count = std::min(kWordsPerMask, words - m * kWordsPerMask);
    uint32_t mask = 0;
    for (size_t i = 0; i < count; ++i) mask |= uint32_t{word_at(from, i) != 0} << i;
    std::memcpy(&coded[m * kWordBytes], &mask, kWordBytes);
    for (; mask != 0; mask &= mask - 1, to += kWordBytes)
      std::memcpy(to, from + std::countr_zero(mask) * kWordBytes, kWordBytes);
  }
}

std::optional<Bytes> restore_zeros(Reader& reader, size_t words) {
  if (words == 0 || words / kWordsPerMask > reader.left() / kWordBytes) return std::nullopt;
  const std::byte* const masks = reader.skip(masks_for(words) * kWordBytes);
  if (!reader.ok()) return std::nullopt;
  const size_t in_last_mask = words % kWordsPerMask;
  if (in_last_mask > 0 && word_at(masks, words / kWordsPerMask) >> in_last_mask != 0)
    return std::nullopt;
  size_t kept = 0;
  for (size_t m = 0; m < masks_for(words); ++m) kept += std::popcount(word_at(masks, m));
  const std::byte* from = reader.skip(kept * kWordBytes);
  if (!reader.ok()) return std::nullopt;

  MutableBytes plain(words * kWordBytes);
  std::ranges::fill(plain.span(), std::byte{0});
  for (size_t m = 0; m < masks_for(words); ++m) {
    std::byte* const to = plain.span().data() + m * kWordsPerMask * kWordBytes;
    for (uint32_t mask = word_at(masks, m); mask != 0; mask &= mask - 1, from += kWordBytes)
      std::memcpy(to + std::countr_zero(mask) * kWordBytes, from, kWordBytes);
  }
  return std::move(plain).freeze();
}

}  // namespace hemiola
