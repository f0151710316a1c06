// Ed25519 signatures, computed by OpenSSL. All functions throw std::bad_alloc if it runs out of
// memory.
#pragma once

#include <string>
#include <string_view>

#include "hemiola/net/hmac.h"

namespace hemiola::net {

class SigningKey {
 public:
  // The same secret gives the same key.
  explicit SigningKey(std::string_view secret);

  std::string public_key() const;
  std::string sign(std::string_view text) const;

  static constexpr size_t kPublicKeyBytes = 32;

 private:
  HmacTag private_key_;
};

bool is_signed_by(std::string_view public_key, std::string_view text, std::string_view signature);

}  // namespace hemiola::net
