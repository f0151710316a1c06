// The handshake in which two nodes prove to each other that they know the job's secret:
//
//   dialler                      acceptor
//   hello, nonce d    ------->
//                     <-------   hello, nonce a
//   proof d           ------->                     proof: HMAC-SHA256 with the job's secret, over
//                     <-------   proof a           both hellos and the role of the sender
//   commit            ------->                     only if the dialler has the lower NodeId
//
// At any step, either side may send `refuse` instead and close. The node with the lower NodeId
// decides which connection to keep, so exactly one remains when both dial at once. The class does
// no I/O and is deterministic.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "hemiola/core/message.h"

namespace hemiola::net {

// Most values name what the nodes disagree on. `rank` means an invalid or unexpected NodeId, and
// `busy` that the two already have a connection.
enum class Refusal : uint8_t { none, version, job, nodes, secret, rank, encryption, busy };

// One message of the handshake, packed and little-endian. `magic`, `version` and `step` keep their
// byte offsets in all later versions of the protocol.
struct Block {
  enum class Step : uint8_t { hello = 1, proof = 2, commit = 3, refuse = 4 };

  std::array<char, 8> magic{'H', 'E', 'M', 'I', 'O', 'L', 'A', '\n'};
  uint16_t version = kWireVersion;
  Step step = Step::hello;
  Refusal refusal = Refusal::none;
  uint32_t from = 0;
  uint32_t to = 0;
  uint32_t nodes = 0;
  uint32_t encrypted = 0;          // whether the sender wants TLS after the handshake
  uint32_t job = 0;                // digest of the job's name
  std::array<uint8_t, 32> data{};  // hello: nonce; proof: the proof; refuse, commit: zeros
};
static_assert(sizeof(Block) == 64);

using Nonce = std::array<uint8_t, 32>;
Nonce random_nonce();

// Who this node claims to be, on all of its connections.
struct Identity {
  NodeId self;
  uint32_t nodes = 1;
  std::string job;
  std::string secret;
  uint16_t version = kWireVersion;
};

class Handshake {
 public:
  // `encrypted`: this side wants TLS after the handshake.
  static Handshake dial(const Identity& identity, NodeId peer, bool encrypted, Nonce nonce);
  static Handshake accept(const Identity& identity, bool encrypted, Nonce nonce);

  // The dialler's first block.
  Block opening() const { return mine_; }

  struct Outcome {
    bool done = false;           // both sides are authenticated
    std::optional<Block> reply;  // to be sent to the peer, even if `failed` is set
    bool failed = false;         // close the connection once the reply is sent
    bool retry = false;          // failed, but another try may succeed
    std::string why;             // if failed: one sentence that begins with what the peer did
    bool other_job = false;      // failed, because the peer belongs to another job
  };

  // Handles the peer's next block. `taken` says that there is already a connection to peer(), which
  // matters only on the node with the lower NodeId.
  Outcome on(const Block& block, bool taken);

  bool dialled() const { return dialled_; }
  bool awaits_hello() const { return expected_ == Block::Step::hello; }
  bool peer_has_proved_secret() const { return expected_ == Block::Step::commit; }
  // On an acceptor this is UINT32_MAX until the hello has arrived.
  NodeId peer() const { return peer_; }
  // A key for this connection that only these two nodes know. REQUIRES: on() has reported `done`.
  std::array<uint8_t, 32> session_key() const;

 private:
  Handshake(const Identity& identity, NodeId peer, bool dialled, bool encrypted, Nonce nonce);

  Outcome on_hello(const Block& block);
  Outcome on_proof(const Block& block, bool taken);
  Outcome refuse(Refusal refusal, const Block& theirs) const;
  Refusal check_hello(const Block& hello) const;
  std::string refusal_text(Refusal refusal, const Block& theirs, bool by_them) const;
  // Covers the job's name, both hellos and `purpose`, which makes the proofs and the key differ.
  std::array<uint8_t, 32> compute_hmac(const char* purpose) const;
  Block block(Block::Step step) const;
  bool has_lower_id() const { return identity_->self < peer_; }

  const Identity* identity_;
  NodeId peer_;
  bool dialled_;
  Block::Step expected_ = Block::Step::hello;
  // This node's hello and the peer's.
  Block mine_;
  Block theirs_;
};

}  // namespace hemiola::net
