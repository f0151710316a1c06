// Hides the cache misses of a loop over scattered rows.
#pragma once

#include <cstddef>
#include <span>

namespace hemiola {

// `later` is a few rows ahead of the loop, and may be beyond its end.
[[gnu::always_inline]] inline void prefetch_row(std::span<float* const> rows, size_t later,
                                                size_t length) {
  constexpr size_t kFloatsPerCacheLine = 16;
  if (later >= rows.size()) return;
  for (size_t c = 0; c < length; c += kFloatsPerCacheLine) __builtin_prefetch(rows[later] + c);
}

}  // namespace hemiola
