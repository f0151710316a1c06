// TLS 1.3, which starts after our own handshake (handshake.h) and has its session key as the
// pre-shared key. Anyone can forward that handshake, so only this authenticates what follows.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "hemiola/core/memory/bytes.h"

struct ssl_st;

namespace hemiola::net {

enum class Encryption : uint8_t {
  automatic,  // of all connections but those over Unix sockets or loopback addresses
  always,
  never,
};

using SessionKey = std::array<uint8_t, 32>;

// The encryption of one connection. It does not touch the socket: encrypted bytes pass through two
// buffers, so that one write carries many TLS records.
class TlsSession {
 public:
  // RFC 8446 allows 2^24.5 full records for one key of AES-GCM. These hold at most 64 GB.
  static constexpr uint64_t kRecordsPerKey = 1 << 22;

  TlsSession(bool client, const SessionKey& key, uint64_t records_per_key = kRecordsPerKey);
  TlsSession(const TlsSession&) = delete;
  TlsSession& operator=(const TlsSession&) = delete;

  // Where to put the next bytes from the socket. Then tell received() how many came, even if 0.
  std::span<std::byte> incoming_space() { return in_.room(kReceiveBytes); }
  void received(size_t bytes) { in_.push(bytes); }
  // What to send over the socket next. Then tell sent() how many bytes the socket has accepted.
  std::span<const std::byte> outgoing() const { return out_.bytes(); }
  void sent(size_t bytes) { out_.pop(bytes); }

  enum class Status : uint8_t { done, blocked, broken };
  // `blocked` means that more bytes must be sent or received first.
  Status continue_handshake();
  bool ready() const { return ready_; }
  // 32 bytes that only the two ends have (RFC 8446, 7.5). Someone between them who knows the
  // pre-shared key has other ones with each. REQUIRES: ready().
  std::string exported_secret(std::string_view label) const;

  // Encrypts all of `plain` into outgoing(). It is never `blocked`.
  Status write(std::span<const std::byte> plain);
  // Decrypts `given` bytes into `plain`. `blocked` means that more must arrive first.
  Status read(std::span<std::byte> plain, size_t& given);

  const std::string& error() const { return error_; }

 private:
  friend struct TlsPipe;  // OpenSSL's callbacks, which access the buffers and the key
  Status status_after_error(const char* doing);

  // A queue of bytes that holds no memory while it is empty.
  class Buffer {
   public:
    std::span<std::byte> bytes() const { return bytes_; }
    std::span<std::byte> room(size_t size);  // behind bytes(), which it may move
    void push(size_t size);                  // that much of the room has been filled
    void pop(size_t size);

   private:
    std::optional<MutableBytes> block_;
    std::span<std::byte> bytes_;
  };

  static constexpr size_t kReceiveBytes = 128 << 10;

  const std::unique_ptr<ssl_st, void (*)(ssl_st*)> ssl_;
  const SessionKey key_;
  const uint64_t records_per_key_;
  uint64_t sent_records_ = 0;
  bool ready_ = false;
  std::string error_;
  Buffer in_, out_;
};

}  // namespace hemiola::net
