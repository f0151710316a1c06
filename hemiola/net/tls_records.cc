#include "hemiola/net/tls_records.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <atomic>
#include <string>

#include "hemiola/core/check.h"
#include "hemiola/net/hmac.h"
#include "hemiola/net/openssl_memory.h"

namespace hemiola::net {
namespace {

// The first block of HKDF-Expand-Label(secret, label, "", length).
std::array<uint8_t, EVP_MAX_MD_SIZE> expand_label(const EVP_MD* digest,
                                                  std::span<const uint8_t> secret,
                                                  const std::string& label, size_t length) {
  const std::string name = "tls13 " + label;
  const std::string info =
      std::string{0, static_cast<char>(length), static_cast<char>(name.size())} + name + '\0' +
      '\1';
  std::array<uint8_t, EVP_MAX_MD_SIZE> block{};
  require_openssl_memory(HMAC(digest, secret.data(), static_cast<int>(secret.size()),
                              bytes_of_text(info).data(), info.size(), block.data(),
                              nullptr) != nullptr);
  return block;
}

// If `to` is null, the bytes are only authenticated.
bool update_cipher(EVP_CIPHER_CTX* context, std::byte* to, const std::byte* from, size_t size) {
  int written = 0;
  return EVP_CipherUpdate(context, reinterpret_cast<uint8_t*>(to), &written,
                          reinterpret_cast<const uint8_t*>(from), static_cast<int>(size)) == 1;
}

bool finish_cipher(EVP_CIPHER_CTX* context) {
  std::array<uint8_t, EVP_MAX_BLOCK_LENGTH> rest;
  int written = 0;
  return EVP_CipherFinal_ex(context, rest.data(), &written) == 1;
}

bool seal_record(EVP_CIPHER_CTX* context, const TlsRecord& record) {
  const size_t length = record.bytes.size() - TlsRecord::kHeaderBytes;
  const std::array header{TlsRecord::kApplicationData, std::byte{3}, std::byte{3},
                          static_cast<std::byte>(length >> 8), static_cast<std::byte>(length)};
  std::ranges::copy(header, record.bytes.begin());
  return update_cipher(context, nullptr, header.data(), header.size()) &&
         update_cipher(context, record.content().data(), record.source, record.content().size()) &&
         update_cipher(context, &record.type(), &TlsRecord::kApplicationData, 1) &&
         finish_cipher(context) &&
         EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_GET_TAG, TlsRecord::kTagBytes, record.tag()) ==
             1;
}

bool open_record(EVP_CIPHER_CTX* context, const TlsRecord& record) {
  const std::span<std::byte> content = record.content();
  return update_cipher(context, nullptr, record.bytes.data(), TlsRecord::kHeaderBytes) &&
         update_cipher(context, content.data(), content.data(), content.size() + 1) &&
         EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_TAG, TlsRecord::kTagBytes, record.tag()) ==
             1 &&
         finish_cipher(context);
}

}  // namespace

RecordCipher::RecordCipher(const SSL_CIPHER* suite, std::span<const uint8_t> traffic_secret,
                           bool encrypts, ParallelFor parallel_for)
    : encrypts_(encrypts), parallel_for_(std::move(parallel_for)) {
  const EVP_CIPHER* cipher = EVP_get_cipherbynid(SSL_CIPHER_get_cipher_nid(suite));
  const EVP_MD* digest = SSL_CIPHER_get_handshake_digest(suite);
  HEMIOLA_CHECK(cipher && digest && std::ssize(traffic_secret) == EVP_MD_size(digest));
  const auto key = expand_label(digest, traffic_secret, "key",
                                static_cast<size_t>(EVP_CIPHER_key_length(cipher)));
  std::copy_n(expand_label(digest, traffic_secret, "iv", iv_.size()).begin(), iv_.size(),
              iv_.begin());
  for (auto& context : contexts_) {
    context.reset(EVP_CIPHER_CTX_new(), &EVP_CIPHER_CTX_free);
    require_openssl_memory(context && EVP_CipherInit_ex(context.get(), cipher, nullptr, key.data(),
                                                        nullptr, encrypts) == 1);
  }
}

bool RecordCipher::process(std::span<const TlsRecord> records) {
  const uint64_t first = next_number_;
  next_number_ += records.size();
  size_t bytes = 0;
  for (const TlsRecord& record : records) bytes += record.bytes.size();
  std::atomic<bool> ok = true;
  parallel_for_(records.size(), bytes, [&](size_t index, size_t thread) {
    auto nonce = iv_;
    for (size_t i = 0; i < sizeof(first); ++i) {
      nonce[nonce.size() - 1 - i] ^= static_cast<uint8_t>((first + index) >> 8 * i);
    }
    EVP_CIPHER_CTX* context = contexts_[thread].get();
    if (EVP_CipherInit_ex(context, nullptr, nullptr, nullptr, nonce.data(), encrypts_) != 1 ||
        !(encrypts_ ? seal_record : open_record)(context, records[index])) {
      ok = false;
    }
  });
  return ok;
}

}  // namespace hemiola::net
