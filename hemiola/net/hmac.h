// HMAC-SHA256, computed by OpenSSL.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string_view>

namespace hemiola::net {

using HmacTag = std::array<uint8_t, 32>;

// Throws std::bad_alloc if OpenSSL runs out of memory.
HmacTag hmac_sha256(std::span<const uint8_t> key, std::span<const uint8_t> message);

inline std::span<const uint8_t> bytes_of_text(std::string_view text) {
  return {reinterpret_cast<const uint8_t*>(text.data()), text.size()};
}

}  // namespace hemiola::net
