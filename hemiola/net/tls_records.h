// Protects the TLS 1.3 records of one direction after the handshake (RFC 8446, 5.2, 5.3 and 7.3).
//
// SSL_write() and SSL_read() copy each record and serve one thread. But a record depends only on
// the key and its number, so this takes the traffic secret over, as kernel TLS does, and calls
// OpenSSL's cipher directly. Nodes send no padding, tickets or key updates.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <span>

#include "hemiola/core/parallel_for.h"

struct evp_cipher_ctx_st;
struct ssl_cipher_st;

namespace hemiola::net {

// A record consists of a header, the content, one byte for the content's type, and a tag.
struct TlsRecord {
  static constexpr size_t kHeaderBytes = 5, kTagBytes = 16, kMaxContentBytes = 16 << 10;
  static constexpr size_t kOverheadBytes = kHeaderBytes + 1 + kTagBytes;
  static constexpr std::byte kAlert{21}, kApplicationData{23};

  // The size of the record that begins with `header`.
  static size_t size_at(const std::byte* header) {
    return kHeaderBytes + (static_cast<size_t>(header[3]) << 8 | static_cast<size_t>(header[4]));
  }
  std::span<std::byte> content() const {
    return bytes.subspan(kHeaderBytes, bytes.size() - kOverheadBytes);
  }
  std::byte& type() const { return bytes[bytes.size() - kTagBytes - 1]; }
  std::byte* tag() const { return &bytes[bytes.size() - kTagBytes]; }

  std::span<std::byte> bytes;
  const std::byte* source = nullptr;  // of the content to encrypt
};

class RecordCipher {
 public:
  RecordCipher(const ssl_cipher_st* suite, std::span<const uint8_t> traffic_secret, bool encrypts,
               ParallelFor parallel_for);

  // Encrypts the next records from their sources, or decrypts them in place. Returns false if that
  // fails, as it does for a record that is not authentic.
  [[nodiscard]] bool process(std::span<const TlsRecord> records);

 private:
  const bool encrypts_;
  const ParallelFor parallel_for_;
  std::array<std::shared_ptr<evp_cipher_ctx_st>, kMaxParallelThreads> contexts_;  // by thread
  std::array<uint8_t, 12> iv_{};
  uint64_t next_number_ = 0;  // never repeats, since it makes the nonce
};

}  // namespace hemiola::net
