#include "hemiola/net/membership/membership_signer.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include <span>

#include "hemiola/net/hmac.h"
#include "hemiola/net/openssl_memory.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola::net {
namespace {

constexpr size_t kTagBytes = 32;
constexpr size_t kRunNameBytes = 8;
// Each node runs these iterations once when it starts, which takes milliseconds.
constexpr int kPbkdf2Iterations = 10'000;

std::string hmac(std::span<const uint8_t> secret, const std::string& text) {
  const HmacTag tag = hmac_sha256(secret, bytes_of_text(text));
  return {tag.begin(), tag.end()};
}

std::string hexadecimal(const std::string& bytes) {
  constexpr char kDigits[] = "0123456789abcdef";
  std::string text;
  for (const char c : bytes) {
    const auto byte = static_cast<unsigned char>(c);
    text += kDigits[byte >> 4];
    text += kDigits[byte & 15];
  }
  return text;
}

}  // namespace

MembershipSigner::MembershipSigner(const std::string& job, const std::string& secret,
                                   const std::string& rendezvous) {
  HEMIOLA_CHECK(!secret.empty());
  const std::string salt = "hemiola membership\n" + rendezvous + "\n" + job;
  require_openssl_memory(
      PKCS5_PBKDF2_HMAC(secret.data(), static_cast<int>(secret.size()), bytes_of_text(salt).data(),
                        static_cast<int>(salt.size()), kPbkdf2Iterations, EVP_sha256(),
                        static_cast<int>(derived_secret_.size()), derived_secret_.data()) == 1);
  const std::string run = hexadecimal(hmac(derived_secret_, "name").substr(0, kRunNameBytes));
  key_ = "hemiola/" + job + "/" + run + "/view";
}

std::string MembershipSigner::sign(const std::string& content, const KeyEntry& replaced) const {
  HEMIOLA_CHECK(replaced.revision != 0);
  return tag(content, replaced.create_revision, replaced.version + 1) + content;
}

std::optional<std::string> MembershipSigner::verify(const KeyEntry& entry) const {
  if (entry.value.size() < kTagBytes) return std::nullopt;
  std::string content = entry.value.substr(kTagBytes);
  const std::string expected = tag(content, entry.create_revision, entry.version);
  if (CRYPTO_memcmp(expected.data(), entry.value.data(), kTagBytes) != 0) return std::nullopt;
  return content;
}

std::string MembershipSigner::tag(const std::string& content, int64_t create_revision,
                                  int64_t version) const {
  return hmac(derived_secret_, "value\n" + key_ + "\n" + std::to_string(create_revision) + "\n" +
                                   std::to_string(version) + "\n" + content);
}

}  // namespace hemiola::net
