// Encrypts a connection between two nodes with TLS 1.3.
//
// TLS starts after Hemiola's own handshake (handshake.h), in which both nodes have proved that they
// know the job's secret, a password that all its nodes share. By default TLS uses a pre-shared key
// that this handshake derives from the secret. Alternatively, both sides present certificates.
// A certificate does not show that its holder knows the secret, because the holder may have relayed
// the handshake between two nodes. With certificates, each side therefore begins by sending a *key
// proof*: an HMAC, under the derived key, of a value that is unique to this TLS connection (channel
// binding, RFC 9266).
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

  // Paths of PEM files: this node's certificate, its private key, and the certificate authority.
  // Set all three or none. With them, each side presents `cert` and accepts a peer whose
  // certificate `ca` has signed. Without them, TLS uses a pre-shared key (SessionKey) that is
  // derived from the job's secret.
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
  // The context must outlive the session. `client` says whether this side is the TLS client, and
  // `key` is the key that only the two nodes know.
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
  // Continues the TLS handshake. `blocked` means that more bytes must be sent or received first.
  // ready() is true once the handshake is complete.
  Status continue_handshake();
  bool ready() const { return ready_; }

  // Encrypts the beginning of `plain`, and sets `taken` to the number of bytes consumed. `blocked`
  // means that outgoing() must be sent first.
  Status write(std::span<const std::byte> plain, size_t& taken);
  // Decrypts into `plain`, and sets `given` to the number of bytes written. `blocked` means that
  // more bytes must arrive first. `broken` with an empty error() means that the peer has closed the
  // connection.
  Status read(std::span<std::byte> plain, size_t& given);

  const std::string& error() const { return error_; }

 private:
  friend struct TlsPipe;  // OpenSSL's callbacks, which access the buffers and the key
  // Converts the result of an OpenSSL call. `doing` describes the call for the error message.
  Status to_status(int result, const char* doing);

  using KeyProof = std::array<uint8_t, 32>;
  KeyProof key_proof_of(bool client) const;
  // Sends this side's key proof, and receives and checks the peer's.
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
