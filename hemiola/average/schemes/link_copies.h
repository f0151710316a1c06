// Compressed exchange of replicas between two workers.
//
// Mixing compressed replicas directly would change their mean. Instead, both ends of a link keep
// the same approximation of each end's values, its *public copy*, update it with encoded
// differences, and mix these copies. One end thus gains exactly what the other loses, and the
// codec's error is sent later. See Koloskova, Stich, Jaggi: Decentralized Stochastic Optimization
// and Gossip Algorithms with Compressed Communication (ICML 2019; CHOCO), and Richtarik, Sokolov,
// Fatkhullin: EF21 (NeurIPS 2021).
//
// Two numbers are measured and sent with each chunk, so there is nothing to tune:
//
// - A difference d that decodes to q is applied as q times the `scale` d.q / q.q. This moves the
//   copy towards the values under any codec, biased or not.
// - The `share` s is the fraction of |d|^2 that the message removes. A mix is weighted by s^2, with
//   the smaller s of the two directions. The copies lag behind the values, so a larger weight
//   overshoots: with the weight s, six fully connected workers diverge under top-k of a tenth.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "hemiola/average/replicas/messages.h"
#include "hemiola/average/replicas/strategy.h"
#include "hemiola/codec/codec.h"

namespace hemiola {

// Shared by all links of a node, and used only by its event loop.
struct LinkCodecContext {
  std::unique_ptr<const Codec> codec;
  std::span<const float> start;  // the initial public copy, which is the same for all workers
  Chunking chunking;
  uint64_t seed = 1;

  std::vector<float> change, decoded;  // the d and q of the chunk that is being encoded
};

// Returns nullptr if the job uses no codec or has only one node. REQUIRES:
// ReplicaGroup::common_start() is equal on all nodes.
std::unique_ptr<LinkCodecContext> make_link_codec_context(ReplicaGroup& replica_group);

// `floats` are the decoded difference, or without a codec the peer's values.
struct ReceivedChunk {
  uint32_t chunk = 0;
  Bytes floats;
  float scale = 1, share = 1;
};

// One end of a link. The copies of a chunk take no memory before its first message.
class LinkCopies {
 public:
  // `context` outlives this.
  LinkCopies(LinkCodecContext& context, WorkerId own, WorkerId peer);

  // Appends the next message about a chunk to `out`, and applies it to mine().
  void encode(uint32_t chunk, std::span<const float> values, Writer& out);

  // Throws InvalidMessage.
  ReceivedChunk decode(uint32_t chunk, std::span<const std::byte> message) const;
  // Adds a difference to theirs(). REQUIRES: a chunk's messages are applied in the order sent.
  void apply_received(const ReceivedChunk& received);

  size_t bytes_for_message(uint32_t chunk) const;  // an upper bound on what encode() appends

  // The public copies, which are empty before the first encode() and apply_received() respectively.
  std::span<const float> mine(uint32_t chunk) const { return chunks_[chunk].mine; }
  std::span<const float> theirs(uint32_t chunk) const { return chunks_[chunk].theirs; }
  // The factor on a mix. It is equal at both ends once they have applied the same messages.
  float agreement(uint32_t chunk) const {
    const float share = std::min(chunks_[chunk].my_share, chunks_[chunk].their_share);
    return share * share;
  }

 private:
  struct Chunk {
    std::vector<float> mine, theirs;
    float my_share = 1, their_share = 1;
  };

  std::span<const float> start_of(uint32_t chunk) const {
    return context_->chunking.chunk_of(context_->start, chunk);
  }

  LinkCodecContext* context_;
  std::vector<Chunk> chunks_;
  Random random_;
};

// The links from a node's workers to all others. Values are encoded only between nodes.
class ReplicaGroupLinks {
 public:
  explicit ReplicaGroupLinks(ReplicaGroup& replica_group)
      : replica_group_(replica_group), context_(make_link_codec_context(replica_group)) {}

  LinkCopies* of(WorkerId own, WorkerId peer);  // nullptr: values are sent uncompressed
  // Builds a message with chunk `head.extra` of the values of `head.from`.
  Bytes message(const PeerHead& head);
  // Throws InvalidMessage unless `tail` is a valid payload for this chunk.
  ReceivedChunk read(WorkerId own, WorkerId peer, uint32_t chunk, const Bytes& tail);

 private:
  ReplicaGroup& replica_group_;
  const std::unique_ptr<LinkCodecContext> context_;
  std::map<std::pair<WorkerId, WorkerId>, LinkCopies> links_;
};

}  // namespace hemiola
