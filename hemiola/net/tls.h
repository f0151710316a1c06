// TLS 1.3 between two nodes. It starts after our own handshake (handshake.h), and by default uses
// that handshake's session key as a pre-shared key.
//
// A certificate does not show that its holder knows the secret, because it may have relayed the
// handshake. With certificates, each side therefore first sends a *key proof*: an HMAC of the
// connection's channel binding (RFC 9266) under the session key.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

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
  explicit TlsContext(const TlsSettings& settings);

 private:
  friend class TlsSession;
  std::shared_ptr<ssl_ctx_st> context_;
  bool uses_certificates_ = false;
};

// The encryption of one connection. It does not touch the socket: encrypted bytes pass through two
// buffers, so that one write carries many TLS records.
class TlsSession {
 public:
  // The context must outlive the session.
  TlsSession(const TlsContext& context, bool client, const SessionKey& key);
  ~TlsSession();
  TlsSession(const TlsSession&) = delete;
  TlsSession& operator=(const TlsSession&) = delete;

  // Where to put the next bytes from the socket. Then tell received() how many there were.
  std::span<std::byte> incoming_space();
  void received(size_t bytes) { in_end_ += bytes; }
  // What to send over the socket next. Then tell sent() how many bytes the socket has accepted.
  std::span<const std::byte> outgoing() const { return std::span(out_).subspan(out_begin_); }
  void sent(size_t bytes);

  enum class Status : uint8_t { done, blocked, broken };
  // `blocked` means that more bytes must be sent or received first.
  Status continue_handshake();
  bool ready() const { return ready_; }

  // Encrypts the first `taken` bytes. `blocked` means that outgoing() must be sent first.
  Status write(std::span<const std::byte> plain, size_t& taken);
  // Decrypts `given` bytes into `plain`. `blocked` means that more must arrive first. `broken` with
  // an empty error() means that the peer has closed the connection.
  Status read(std::span<std::byte> plain, size_t& given);

  const std::string& error() const { return error_; }

 private:
  friend struct TlsPipe;  // OpenSSL's callbacks, which access the buffers and the key
  Status to_status(int result, const char* doing);

  using KeyProof = std::array<uint8_t, 32>;
  KeyProof key_proof_of(bool client) const;
  Status exchange_key_proofs();

  static constexpr size_t kBufferBytes = 64 << 10;

  ssl_st* ssl_ = nullptr;  // freed by the destructor
  SessionKey key_;
  bool needs_key_proofs_;
  bool has_sent_key_proof_ = false;
  KeyProof peer_proof_{};
  size_t peer_proof_bytes_ = 0;  // how much of peer_proof_ has arrived
  bool ready_ = false;
  std::string error_;
  std::vector<std::byte> in_;  // in_[in_begin_, in_end_) is received and not yet decrypted
  size_t in_begin_ = 0;
  size_t in_end_ = 0;
  std::vector<std::byte> out_;  // encrypted and not yet sent, from out_begin_ on
  size_t out_begin_ = 0;
};

}  // namespace hemiola::net
