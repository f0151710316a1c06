#include "hemiola/net/hmac.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "hemiola/net/openssl_memory.h"

namespace hemiola::net {

HmacTag hmac_sha256(std::span<const uint8_t> key, std::span<const uint8_t> message) {
  HmacTag tag{};
  require_openssl_memory(HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
                              message.data(), message.size(), tag.data(), nullptr) != nullptr);
  return tag;
}

}  // namespace hemiola::net
