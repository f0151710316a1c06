// Compressed exchange of replicas (the workers' copies of the model) between two workers, by
// sending only differences.
//
// Mixing (averaging) lossily compressed replicas directly would change the mean of all replicas.
// Instead, both ends of a link keep the same approximation of each end's values, called its *public
// copy*. A worker sends the encoded difference between its values and its public copy, and both
// ends add the decoded difference to that copy. The workers then mix the public copies. One end
// therefore gains exactly what the other loses, and the codec's error stays in the difference and
// is sent later. See Koloskova, Stich, Jaggi: Decentralized Stochastic Optimization and Gossip
// Algorithms with Compressed Communication (ICML 2019; CHOCO), and Richtarik, Sokolov, Fatkhullin:
// EF21 (NeurIPS 2021).
//
// Two numbers are measured for each message and sent with it, so there is nothing to tune:
//
// - A difference d that decodes to q is applied as (d.q / q.q) q. This moves the copy towards the
//   values under every codec, biased or not.
// - The share s of |d|^2 that the message removes. A mix is weighted by s^2, using the smaller s of
//   the two directions; see agreement(). With a larger weight, values that arrive late are
//   exchanged repeatedly and overshoot. For example, with the weight s, six fully connected workers
//   diverge if the codec sends only the largest tenth of the differences.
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

// The codec and the buffers that all links of a node share. Used only by the event loop.
struct LinkBasis {
  std::unique_ptr<const Codec> codec;
  std::vector<float> start;  // the initial public copy, equal for all workers
  uint64_t seed = 1;

  std::vector<float> change, decoded;  // of the message that is being encoded
};

// A ReplicaGroup gives access to the job's workers and to this node's replicas. Returns nullptr if
// the job uses no codec. REQUIRES: training has not begun.
std::unique_ptr<LinkBasis> link_basis(ReplicaGroup& replica_group);

// One end of the link between two workers. Takes no memory before the first message.
class LinkCopies {
 public:
  // `basis` outlives this.
  LinkCopies(LinkBasis& basis, WorkerId own, WorkerId peer);

  // Appends the next message for the peer to `out`, and applies it to this end's public copy.
  void encode(std::span<const float> values, Writer& out);

  // Validates and decodes a message from the peer, and queues it for take(). Returns why the
  // message is invalid, or an empty string.
  [[nodiscard]] Refusal hold(std::span<const std::byte> message);
  // Adds the oldest held message to theirs(). REQUIRES: there is one.
  void take();

  size_t bytes_for_message() const;  // at most

  // The public copies after the last encode() and the last take(). Empty before the first call.
  std::span<const float> mine() const { return mine_; }
  std::span<const float> theirs() const { return theirs_; }
  // From 0 to 1: the share of the difference that the last encode() sent.
  float share_sent() const { return my_share_; }
  // The weight of a mix, from 0 to 1. It is equal at both ends once they have applied the same
  // messages.
  float agreement() const {
    const float share = std::min(my_share_, their_share_);
    return share * share;
  }

 private:
  // A decoded message that waits for take(), with the two numbers that are described at the top.
  struct Held {
    std::vector<float> decoded;
    float scale = 1, share = 1;
  };

  LinkBasis* basis_;
  std::vector<float> mine_, theirs_;
  // What the encoder remembers from one message to the next.
  CodecMemory memory_;
  Random random_;
  float my_share_ = 1, their_share_ = 1;
  std::vector<Held> held_;  // oldest first
};

// The links from the workers of a node to all others. Values are encoded only between different
// nodes, and only if there is a codec.
class ReplicaGroupLinks {
 public:
  explicit ReplicaGroupLinks(ReplicaGroup& replica_group)
      : replica_group_(replica_group), basis_(link_basis(replica_group)) {}

  LinkCopies* of(WorkerId own, WorkerId peer);  // nullptr: values travel as floats
  // Builds a message of `head` and the values of worker `head.from`.
  Bytes message(const PeerHead& head);
  // Takes `tail`, the payload of a message from `peer`, and rejects it unless it is a valid vector
  // of values. Returns of(own, peer), in which the values are now queued if they were encoded.
  LinkCopies* hold(WorkerId own, WorkerId peer, const Bytes& tail);

 private:
  ReplicaGroup& replica_group_;
  const std::unique_ptr<LinkBasis> basis_;
  std::map<std::pair<WorkerId, WorkerId>, LinkCopies> links_;
};

}  // namespace hemiola
