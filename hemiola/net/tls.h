// TLS 1.3 between two nodes. It starts after our own handshake (handshake.h), and by default uses
// that handshake's session key as a pre-shared key.
//
// A certificate does not show that its holder knows the secret, because it may have relayed the
// handshake. With certificates, each side therefore first sends a *key proof*: an HMAC of the
// connection's channel binding (RFC 9266) under the session key.
#pragma once

#include <sys/uio.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "hemiola/core/memory/bytes.h"
#include "hemiola/net/tls_records.h"

struct ssl_ctx_st;
struct ssl_st;

namespace hemiola::net {

struct TlsSettings {
  enum class Use : uint8_t {
    automatic,  // encrypts all connections but those over Unix sockets or loopback addresses
    always,
    never,
  };
  Use use = Use::automatic;

  // Paths of PEM files; set all three or none. Any peer certificate that `ca` has signed is valid.
  std::string cert;
  std::string key;
  std::string ca;
};

using SessionKey = std::array<uint8_t, 32>;

// One per node; immutable.
class TlsContext {
 public:
  // Throws Error if one of the PEM files is unreadable or invalid, or if only some are set.
  explicit TlsContext(const TlsSettings& settings, ParallelFor parallel_for = serial_for);

 private:
  friend class TlsSession;
  std::shared_ptr<ssl_ctx_st> context_;
  ParallelFor parallel_for_;
  bool uses_certificates_ = false;
};

// The encryption of one connection. It does not touch the socket: encrypted bytes pass through two
// buffers, so that one write carries many TLS records.
class TlsSession {
 public:
  // About the most that is encrypted or decrypted at once.
  static constexpr size_t kMaxBatchBytes = 1 << 20;

  // The context must outlive the session.
  TlsSession(const TlsContext& context, bool client, const SessionKey& key);
  ~TlsSession();
  TlsSession(const TlsSession&) = delete;
  TlsSession& operator=(const TlsSession&) = delete;

  // Where to put the next bytes from the socket. Then tell received() how many came, even if 0.
  std::span<std::byte> incoming_space();
  void received(size_t bytes);
  // What to send over the socket next. Then tell sent() how many bytes the socket has accepted.
  std::span<const std::byte> outgoing() const { return out_.bytes(); }
  void sent(size_t bytes) { out_.pop(bytes); }

  enum class Status : uint8_t { done, blocked, broken };
  // `blocked` means that more bytes must be sent or received first.
  Status continue_handshake();
  bool ready() const { return ready_; }

  // Appends the first `taken` bytes to outgoing(). It is never `blocked`.
  Status write(std::span<const iovec> plain, size_t& taken);
  // Decrypts `given` bytes into `plain`. `blocked` means that more must arrive first.
  Status read(std::span<std::byte> plain, size_t& given);

  const std::string& error() const { return error_; }

 private:
  friend struct TlsPipe;  // OpenSSL's callbacks, which access the buffers and the key
  Status fail(std::string why);
  Status decrypt_records();

  using KeyProof = std::array<uint8_t, 32>;
  KeyProof key_proof_of(bool client) const;
  Status exchange_key_proofs();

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

  static constexpr size_t kMinReceiveBytes = 64 << 10;

  ssl_st* ssl_ = nullptr;  // freed by the destructor
  const ParallelFor& parallel_for_;
  SessionKey key_;
  bool needs_key_proofs_;
  bool has_sent_key_proof_ = false;
  KeyProof peer_proof_{};
  size_t peer_proof_bytes_ = 0;  // how much of peer_proof_ has arrived
  bool ready_ = false;
  std::string error_;
  std::vector<uint8_t> client_secret_, server_secret_;
  std::optional<RecordCipher> encryption_, decryption_;  // set when OpenSSL's handshake has ended
  Buffer in_, out_;
  size_t receive_bytes_ = kMinReceiveBytes;
  size_t decrypted_records_ = 0;  // at the front of in_
  size_t given_bytes_ = 0;        // of the content of the first of them
};

}  // namespace hemiola::net
