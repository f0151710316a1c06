#include "hemiola/net/signing_key.h"

#include <openssl/evp.h>

#include <memory>

#include "hemiola/net/openssl_memory.h"

namespace hemiola::net {
namespace {

constexpr size_t kSignatureBytes = 64;

using OpensslKey = std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)>;
using SigningContext = std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)>;

OpensslKey load_private_key(const HmacTag& bytes) {
  OpensslKey key(
      EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, nullptr, bytes.data(), bytes.size()),
      EVP_PKEY_free);
  require_openssl_memory(key != nullptr);
  return key;
}

SigningContext new_signing_context() {
  SigningContext context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  require_openssl_memory(context != nullptr);
  return context;
}

}  // namespace

SigningKey::SigningKey(std::string_view secret)
    : private_key_(hmac_sha256(bytes_of_text(secret), bytes_of_text("hemiola signing key"))) {}

std::string SigningKey::public_key() const {
  std::string key(kPublicKeyBytes, '\0');
  size_t size = key.size();
  require_openssl_memory(EVP_PKEY_get_raw_public_key(load_private_key(private_key_).get(),
                                                     reinterpret_cast<uint8_t*>(key.data()),
                                                     &size) == 1);
  return key;
}

std::string SigningKey::sign(std::string_view text) const {
  const OpensslKey key = load_private_key(private_key_);
  const SigningContext context = new_signing_context();
  std::string signature(kSignatureBytes, '\0');
  size_t size = signature.size();
  require_openssl_memory(EVP_DigestSignInit(context.get(), nullptr, nullptr, nullptr, key.get()) ==
                             1 &&
                         EVP_DigestSign(context.get(), reinterpret_cast<uint8_t*>(signature.data()),
                                        &size, bytes_of_text(text).data(), text.size()) == 1);
  return signature;
}

bool is_signed_by(std::string_view public_key, std::string_view text, std::string_view signature) {
  const OpensslKey key(
      EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, nullptr, bytes_of_text(public_key).data(),
                                  public_key.size()),
      EVP_PKEY_free);
  const SigningContext context = new_signing_context();
  return key && EVP_DigestVerifyInit(context.get(), nullptr, nullptr, nullptr, key.get()) == 1 &&
         EVP_DigestVerify(context.get(), bytes_of_text(signature).data(), signature.size(),
                          bytes_of_text(text).data(), text.size()) == 1;
}

}  // namespace hemiola::net
