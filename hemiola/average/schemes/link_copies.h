// Sends values between two workers by difference coding: Koloskova, Stich, Jaggi: Decentralized
// Stochastic Optimization and Gossip Algorithms with Compressed Communication (ICML 2019; CHOCO);
// Richtarik, Sokolov, Fatkhullin: EF21 (NeurIPS 2021).
//
// Both ends of a link keep a public copy of each end's values. A worker sends C(values - its copy),
// and both ends add the decoded difference to that copy. Workers mix the copies, not the values, so
// one end gains exactly, to the bit, what the other loses, whatever the codec leaves out. What it
// leaves out remains in the difference and is sent later.
//
// The decoded difference q of d is scaled by d.q / q.q, which brings the copy nearer under every
// codec, biased or not. A share s of |d|^2 then gets across. A mix is weighted by agreement(): s^2,
// of the direction with the smaller s. With a larger weight, values that arrive late are exchanged
// again and again and overshoot (with s alone, topk(0.1) diverges on a complete graph of six). Both
// numbers are measured for each message and sent with it, so there is nothing to tune.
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

// What the links of a node share. Only its owner's thread uses it.
struct LinkBasis {
  std::unique_ptr<const Codec> codec;
  std::vector<float> start;  // the same for all workers; copies begin with it
  uint64_t seed = 1;

  std::vector<float> change, decoded;  // of the message that is being encoded
};

// For the crew's codec; nullptr if no values are encoded. REQUIRES: the run has not begun.
std::unique_ptr<LinkBasis> link_basis(ReplicaGroup& replica_group);

// One end of the link between two workers. Takes no memory before the first message.
class LinkCopies {
 public:
  // `basis` outlives this.
  LinkCopies(LinkBasis& basis, WorkerId own, WorkerId peer);

  // Appends the next message to the peer, and updates the copy of `values` by it.
  void encode(std::span<const float> values, Writer& out);

  // Checks a message of the peer and keeps it until it is taken.
  [[nodiscard]] Refusal hold(std::span<const std::byte> message);
  // Adds the oldest held message to theirs(). REQUIRES: there is one.
  void take();

  size_t bytes_for_message() const;  // at most

  // After the last encode(), and after the last take(). REQUIRES: there was one.
  std::span<const float> mine() const { return mine_; }
  std::span<const float> theirs() const { return theirs_; }
  // From 0 to 1: the share of the difference that the last encode() sent.
  float share_sent() const { return my_share_; }
  // From 0 to 1; the same at both ends once both have the same messages.
  float agreement() const {
    const float share = std::min(my_share_, their_share_);
    return share * share;
  }

 private:
  struct Held {
    std::vector<float> decoded;
    float scale = 1, share = 1;
  };

  LinkBasis* basis_;
  std::vector<float> mine_, theirs_;
  CodecMemory memory_;
  Random random_;
  float my_share_ = 1, their_share_ = 1;
  std::vector<Held> held_;  // oldest first
};

// How the workers of a node send their values to others: encoded between nodes, if there is a
// codec.
class ReplicaGroupLinks {
 public:
  explicit ReplicaGroupLinks(ReplicaGroup& replica_group)
      : replica_group_(replica_group), basis_(link_basis(replica_group)) {}

  LinkCopies* of(WorkerId own, WorkerId peer);  // nullptr: values travel as floats
  // The head, and behind it the values of `head.from`.
  Bytes message(const PeerHead& head);
  // Refuses a tail that is no such values. Returns of(own, peer), which then holds them.
  LinkCopies* hold(WorkerId own, WorkerId peer, const Bytes& tail);

 private:
  ReplicaGroup& replica_group_;
  const std::unique_ptr<LinkBasis> basis_;
  std::map<std::pair<WorkerId, WorkerId>, LinkCopies> links_;
};

}  // namespace hemiola
