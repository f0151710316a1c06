#include "hemiola/net/handshake.h"

#include <fmt/format.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/rand.h>

#include <cstring>
#include <limits>

#include "hemiola/net/hmac.h"
#include "hemiola/net/openssl_memory.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola::net {
namespace {

constexpr NodeId kUnknownHandshakePeer{std::numeric_limits<uint32_t>::max()};

uint32_t digest_of(const std::string& job) {
  std::array<uint8_t, 32> digest{};
  unsigned int size = digest.size();
  require_openssl_memory(
      EVP_Digest(job.data(), job.size(), digest.data(), &size, EVP_sha256(), nullptr));
  uint32_t first;
  std::memcpy(&first, digest.data(), sizeof(first));
  return first;
}

std::string name(uint32_t node) { return fmt::format("node {}", node); }

}  // namespace

Nonce random_nonce() {
  Nonce nonce;
  // Linux always has random bytes, so this fails only if OpenSSL cannot allocate its generator.
  require_openssl_memory(RAND_bytes(nonce.data(), static_cast<int>(nonce.size())) == 1);
  return nonce;
}

Handshake::Handshake(const Identity& identity, NodeId peer, bool dialled, bool encrypted,
                     Nonce nonce)
    : identity_(&identity), peer_(peer), dialled_(dialled) {
  mine_.version = identity.version;
  mine_.from = identity.self.value;
  mine_.to = peer.value;
  mine_.nodes = identity.nodes;
  mine_.encrypted = encrypted;
  mine_.job = digest_of(identity.job);
  mine_.data = nonce;
}

Handshake Handshake::dial(const Identity& identity, NodeId peer, bool encrypted, Nonce nonce) {
  return Handshake(identity, peer, true, encrypted, nonce);
}

Handshake Handshake::accept(const Identity& identity, bool encrypted, Nonce nonce) {
  return Handshake(identity, kUnknownHandshakePeer, false, encrypted, nonce);
}

Block Handshake::block(Block::Step step) const {
  Block block = mine_;
  block.step = step;
  block.data = {};
  return block;
}

std::array<uint8_t, 32> Handshake::compute_hmac(const char* purpose) const {
  std::string text = purpose;
  text += '\n' + identity_->job + '\n';
  const Block& first = dialled_ ? mine_ : theirs_;
  const Block& second = dialled_ ? theirs_ : mine_;
  text.append(reinterpret_cast<const char*>(&first), sizeof(Block));
  text.append(reinterpret_cast<const char*>(&second), sizeof(Block));
  return hmac_sha256(bytes_of_text(identity_->secret), bytes_of_text(text));
}

std::array<uint8_t, 32> Handshake::session_key() const { return compute_hmac("hemiola session"); }

Refusal Handshake::check_hello(const Block& hello) const {
  if (hello.version != mine_.version) return Refusal::version;
  if (hello.job != mine_.job) return Refusal::job;
  if (hello.nodes != mine_.nodes) return Refusal::nodes;
  if (hello.to != mine_.from || hello.from >= mine_.nodes || hello.from == mine_.from) {
    return Refusal::rank;
  }
  if (dialled_ && hello.from != peer_.value) return Refusal::rank;
  if (hello.encrypted != mine_.encrypted) return Refusal::encryption;
  return Refusal::none;
}

std::string Handshake::refusal_text(Refusal refusal, const Block& theirs, bool by_them) const {
  const std::string peer_name = name(theirs.from);
  const std::string prefix =
      by_them ? peer_name + " refused this node: " : "refused " + peer_name + ": ";
  switch (refusal) {
    case Refusal::version:
      return prefix +
             fmt::format(
                 "it speaks wire version {}, but this node speaks {}; run the same version of "
                 "hemiola on every node",
                 theirs.version, mine_.version);
    case Refusal::job:
      return prefix + "it runs another job; give every job its own address";
    case Refusal::nodes:
      return prefix + fmt::format("it expects {} nodes in the job, but this node expects {}",
                                  theirs.nodes, mine_.nodes);
    case Refusal::secret:
      return prefix + "the two have different secrets";
    case Refusal::rank:
      return prefix + fmt::format(
                          "the node numbers do not match (it is node {} and expects node {}, but "
                          "this is node {})",
                          theirs.from, theirs.to, mine_.from);
    case Refusal::encryption:
      return prefix + "only one of the two uses encryption; use the same setting on every node";
    case Refusal::busy:
      return prefix + "the two are connected already";
    case Refusal::none:
      break;
  }
  return prefix + "no reason given";
}

Handshake::Outcome Handshake::refuse(Refusal refusal, const Block& theirs) const {
  Outcome outcome;
  outcome.failed = true;
  outcome.retry = refusal == Refusal::busy;
  outcome.other_job = refusal == Refusal::job;
  outcome.why = refusal_text(refusal, theirs, false);
  outcome.reply = block(Block::Step::refuse);
  outcome.reply->refusal = refusal;
  outcome.reply->to = theirs.from;
  return outcome;
}

Handshake::Outcome Handshake::on(const Block& block, bool taken) {
  Outcome outcome;
  if (block.magic != Block{}.magic) {
    outcome.failed = true;
    outcome.why = "the other side is not a Hemiola node";
    return outcome;
  }
  if (block.step == Block::Step::refuse) {
    outcome.failed = true;
    outcome.retry = block.refusal == Refusal::busy;
    outcome.other_job = block.refusal == Refusal::job;
    outcome.why = refusal_text(block.refusal, block, true);
    return outcome;
  }
  if (block.version != mine_.version) return refuse(Refusal::version, block);
  if (block.step != expected_) {
    outcome.failed = true;
    outcome.why = "the other side violates the protocol";
    return outcome;
  }
  if (block.step == Block::Step::hello) return on_hello(block);
  if (block.step == Block::Step::proof) return on_proof(block, taken);
  outcome.done = true;
  return outcome;
}

Handshake::Outcome Handshake::on_hello(const Block& hello) {
  if (const Refusal refusal = check_hello(hello); refusal != Refusal::none) {
    return refuse(refusal, hello);
  }
  theirs_ = hello;
  expected_ = Block::Step::proof;
  Outcome outcome;
  if (dialled_) {
    outcome.reply = block(Block::Step::proof);
    outcome.reply->data = compute_hmac("hemiola dialler");
  } else {
    peer_ = NodeId{hello.from};
    mine_.to = hello.from;
    outcome.reply = mine_;
  }
  return outcome;
}

Handshake::Outcome Handshake::on_proof(const Block& proof, bool taken) {
  const auto expected_proof = compute_hmac(dialled_ ? "hemiola acceptor" : "hemiola dialler");
  if (CRYPTO_memcmp(expected_proof.data(), proof.data.data(), expected_proof.size()) != 0) {
    return refuse(Refusal::secret, theirs_);
  }
  if (has_lower_id() && taken) return refuse(Refusal::busy, theirs_);
  Outcome outcome;
  outcome.done = dialled_ || has_lower_id();
  expected_ = Block::Step::commit;
  if (!dialled_) {
    outcome.reply = block(Block::Step::proof);
    outcome.reply->data = compute_hmac("hemiola acceptor");
  } else if (has_lower_id()) {
    outcome.reply = block(Block::Step::commit);
  }
  return outcome;
}

}  // namespace hemiola::net
