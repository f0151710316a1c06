// Compressed exchange of replicas (the workers' copies of the model) between two workers, by
// sending only differences.
//
// Mixing (averaging) lossily compressed replicas directly would change the mean of all replicas.
// Instead, both ends of a *link* (a pair of workers that exchange values) keep the same
// approximation of each end's values, called its *public copy*. A worker sends the encoded
// difference between its values and its public copy, and both ends add the decoded difference to
// that copy. The workers then mix the public copies. One end therefore gains exactly what the other
// loses, and the error of the codec (the compression method) stays in the difference and is sent
// later. See Koloskova, Stich, Jaggi: Decentralized Stochastic Optimization and Gossip Algorithms
// with Compressed Communication (ICML 2019; CHOCO), and Richtarik, Sokolov, Fatkhullin: EF21
// (NeurIPS 2021).
//
// The model is cut into *chunks* (Chunking), and all this is done for each chunk separately. Two
// numbers are measured for each message and sent with it, so there is nothing to tune:
//
// - A difference d that decodes to q is applied as `scale` times q, where `scale` is the ratio of
//   dot products d.q / q.q. This moves the copy towards the values under any codec, biased or not.
// - The `share` s is the fraction of |d|^2 that the message removes. A mix is weighted by s^2,
//   using the smaller s of the two directions; see agreement(). The public copies lag behind the
//   values, so with a larger weight the workers correct the same gap between their values
//   repeatedly, and overshoot. For example, with the weight s, six fully connected workers diverge
//   if the codec sends only the largest tenth of the differences.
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

// The codec and the buffers that all links of a node (a process with one or more workers) share.
// Only the node's event loop thread uses them.
struct LinkCodecContext {
  std::unique_ptr<const Codec> codec;
  std::span<const float> start;  // the initial public copy, which is the same for all workers
  Chunking chunking;
  uint64_t seed = 1;  // for the codec's random choices

  std::vector<float> change, decoded;  // the d and q of the chunk that is being encoded
};

// Makes this node's LinkCodecContext from `replica_group`, which gives access to the job's workers
// and to this node's replicas. Returns nullptr if the job uses no codec or has only one node.
// REQUIRES: ReplicaGroup::common_start(), the initial public copy, is equal on all nodes.
std::unique_ptr<LinkCodecContext> make_link_codec_context(ReplicaGroup& replica_group);

// A valid chunk from the peer, the worker at the other end of a link. With a codec, `floats` are
// the decoded difference, and `scale` and `share` are as described at the top. Without a codec,
// `floats` are the peer's values.
struct ReceivedChunk {
  uint32_t chunk = 0;
  Bytes floats;
  float scale = 1, share = 1;
};

// One end of the link between two workers. The copies of a chunk take no memory before its first
// message.
class LinkCopies {
 public:
  // `context` outlives this.
  LinkCopies(LinkCodecContext& context, WorkerId own, WorkerId peer);

  // Appends the next message about a chunk to `out`, and applies it to mine(), this worker's public
  // copy. `values` are those of the chunk.
  void encode(uint32_t chunk, std::span<const float> values, Writer& out);

  // Decodes a message from the peer. Throws InvalidMessage if it is invalid.
  ReceivedChunk decode(uint32_t chunk, std::span<const std::byte> message) const;
  // Adds a decoded difference to theirs(), the peer's public copy. REQUIRES: the messages about a
  // chunk are passed to it in the order in which they were sent.
  void apply_received(const ReceivedChunk& received);

  size_t bytes_for_message(uint32_t chunk) const;  // an upper bound on what encode() appends

  // The public copies after the last encode() and the last apply_received(). Empty before the
  // first call.
  std::span<const float> mine(uint32_t chunk) const { return chunks_[chunk].mine; }
  std::span<const float> theirs(uint32_t chunk) const { return chunks_[chunk].theirs; }
  // The factor s^2 by which a mix is weighted, from 0 to 1. It is equal at both ends once they have
  // applied the same messages.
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
  Random random_;  // for the codec's random choices
};

// The links from the workers of a node to all others. Values are encoded only between different
// nodes, and only if there is a codec.
class ReplicaGroupLinks {
 public:
  explicit ReplicaGroupLinks(ReplicaGroup& replica_group)
      : replica_group_(replica_group), context_(make_link_codec_context(replica_group)) {}

  LinkCopies* of(WorkerId own, WorkerId peer);  // nullptr: values are sent uncompressed
  // Builds a message of the header `head` and one chunk of the values of worker `head.from`.
  // `head.extra` is the number of that chunk.
  Bytes message(const PeerHead& head);
  // Reads `tail`, the payload of a message from `peer`. Throws InvalidMessage unless it is a
  // valid message about this chunk.
  ReceivedChunk read(WorkerId own, WorkerId peer, uint32_t chunk, const Bytes& tail);

 private:
  ReplicaGroup& replica_group_;
  const std::unique_ptr<LinkCodecContext> context_;
  std::map<std::pair<WorkerId, WorkerId>, LinkCopies> links_;
};

}  // namespace hemiola
