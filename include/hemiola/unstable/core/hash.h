// A fast 64-bit hash of bytes (XXH3), used for checksums and digests. It gives the same value on
// every machine, so it may be stored or sent. It detects accidental changes but not forgery.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

namespace hemiola {

uint64_t hash_bytes(std::span<const std::byte> bytes);

inline uint64_t hash_bytes(std::string_view text) {
  return hash_bytes(std::as_bytes(std::span(text)));
}

}  // namespace hemiola
