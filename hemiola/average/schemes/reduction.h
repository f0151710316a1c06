// All-reduce: computes the weighted mean of one vector per node, bitwise equal on every node.
//
// It is a reduce-scatter followed by an all-gather. Each node owns one block of the vector. Every
// node sends the owner its values of that block, called its *part* (the message `chunk_part`). The
// owner adds the parts in the order of the nodes, and sends the mean to all (`chunk_mean`). With n
// nodes, each sends 2 (n - 1) / n times the vector, and the latency is two hops. A short vector is
// instead sent whole to every node, in one hop. In a large job it may go to a few owners instead
// (see owners_).
//
// Blocks are cut into chunks so that adding and sending overlap. At most kWindowBytes (the
// *window*) are in flight to each owner, and the next chunk is sent when the mean of an earlier one
// arrives. The data in use thus stay in the CPU caches however long the vector is.
//
// One all-reduce is called a *round*. Reductions that run at the same time are told apart by a
// number in each message, their *lane*. In the lane kLaneOfRounds, which averages the model during
// training, a node that begins a round sends a message to every other node. This is how a node that
// has run out of training data learns that it must take part; see begun_by_others().
//
// With a codec (lossy compression), both the parts and the means are encoded, so a value is encoded
// twice whatever the number of nodes. The owner also uses the decoded mean, so that all nodes stay
// equal. If the codec is biased (its errors do not average to zero), its error is added to the next
// round's message (error feedback). Short vectors are not encoded.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <vector>

#include "hemiola/average/replicas/messages.h"
#include "hemiola/average/replicas/options.h"
#include "hemiola/codec/error_feedback.h"
#include "hemiola/core/place.h"
#include "hemiola/core/state_machine.h"

namespace hemiola {

class Reduction {
 public:
  static constexpr size_t kChunk = Chunking{}.values;  // floats
  static constexpr size_t kWindowBytes = 256 << 10;    // the window, which holds at least one chunk
  // A vector is short if sending it whole to all other nodes takes at most kMaxShortFloats floats
  // in total; with a codec, if it has at most kMaxShortEncodedFloats floats. It must also fit into
  // one chunk.
  static constexpr size_t kMaxShortFloats = 24 << 10;
  static constexpr size_t kMaxShortEncodedFloats = 2 << 10;

  // `place` holds this node's rank and the number of nodes. `floats` is the length of the vector.
  // `codec` must outlive this object, or be nullptr for plain floats. `seed` is for the codec's
  // random choices. `chunk_floats` is the number of floats in a message.
  Reduction(const Place& place, uint32_t lane, size_t floats, const Codec* codec = nullptr,
            uint64_t seed = 0, size_t chunk_floats = kChunk);

  // Begins the next round with this node's vector, and appends the messages to send to `out`. The
  // mean is the sum of all nodes' values divided by the sum of their weights; values with weight 0
  // are ignored. If all weights are 0, the values must be equal on all nodes, and count as the
  // mean. The caller must not touch `values` until the round is complete. They then hold the mean.
  // Returns true if it completes immediately.
  bool begin(std::span<float> values, double weight, Outbox& out);
  // Normally the values given to begin() are already multiplied by their weight. After this call
  // they must be given unweighted, and their weighted mean is computed in double precision. That is
  // slower, but nothing can overflow, and a value that is equal on all nodes stays as it is.
  // REQUIRES: there is no codec.
  void combine_means_exactly() { combines_means_ = true; }
  bool busy() const { return busy_; }  // whether this node has begun a round that is not complete

  // Whether others have begun a round that this node has not begun.
  bool begun_by_others() const { return !busy_ && rounds_.contains(round_); }

  // Handles a `chunk_part` or `chunk_mean` message of this lane. Returns true if this ends the
  // round that the node has begun. Throws InvalidMessage for an invalid message.
  bool on_message(const Envelope& message, Outbox& out);

  // Registers the round number and the state of the codec in `fields`, the list of what a
  // checkpoint saves and restores. REQUIRES: !busy().
  void state(StateFields& fields);

  // Called when no further round follows. Adds the residuals of a biased codec, which are the
  // errors that it has not sent yet, to `sum`, which is laid out like the values. The residuals of
  // this node's own block are errors of means, which were divided by weight(), so they are first
  // multiplied by it. The others are added unchanged. If a round is incomplete, the residuals from
  // before that round are used. Returns false if there is no biased codec.
  bool drain_residual(std::span<float> sum);

  uint32_t round() const { return round_; }  // the current one, or the next
  double weight() const { return weight_; }  // the sum of all weights in the last round
  std::optional<NodeId> waits_for() const;   // a node whose part or mean is missing

 private:
  struct Chunk {
    uint32_t owner = 0;
    size_t from = 0, count = 0;             // its offset in the vector, and its length
    std::optional<ErrorFeedback> feedback;  // with a biased codec
  };
  // The parts received so far of a chunk that this node adds up.
  struct Gathered {
    std::vector<Bytes> parts;  // by node
    uint32_t present = 0;      // how many nodes have contributed, including this one
  };
  using Round = std::map<uint32_t, Gathered>;  // by chunk
  // The chunks of one owner, as a range of indices in chunks_.
  struct Block {
    uint32_t first = 0, end = 0;
    uint32_t next = 0;  // the first whose part has not been sent
  };

  // Whether this node computes the chunk's mean.
  bool adds_up(const Chunk& chunk) const { return is_short_ || chunk.owner == place_.self.value; }
  // `head` is the header of a message: its lane, round, chunk and weight.
  Bytes make_message(const ChunkHead& head, std::span<const float> floats);
  // Checks the size and the weight of a message for this chunk.
  bool fits(const Chunk& chunk, const Bytes& body, double weight) const;
  void send_parts(Outbox& out);
  void send_next_part(NodeId to, Outbox& out);
  // take_mean() stores a mean that has arrived, add_up() computes and sends one, and end_chunk()
  // counts one as known. They return true if they complete the round.
  bool take_mean(const Envelope& message, const ChunkHead& head, Outbox& out);
  // Copies a message's values into `sum` if `first` is set, and otherwise adds them.
  void copy_or_add(const Bytes& body, bool first, std::span<float> sum) const;
  // These two compute a chunk's mean, store it in values_, and return it as a message.
  Bytes mean(const ChunkHead& head, const Gathered& gathered, double own_weight);
  Bytes encoded_mean(const ChunkHead& head, const Gathered& gathered, double own_weight);
  bool add_up(uint32_t chunk, Gathered& gathered, Outbox& out);
  bool end_chunk();

  const Place place_;
  const uint32_t lane_;
  // How many nodes own a block. In kLaneOfRounds, or with up to 8 nodes, all do. Otherwise the
  // owners are the first nodes: at least one, and as many as can each own
  // max(chunk_floats / 16, 16) floats.
  const uint32_t owners_;
  const bool is_short_;
  const size_t window_;  // in chunks
  const Codec* const codec_;
  const uint64_t seed_;
  std::vector<Chunk> chunks_;
  std::vector<Block> blocks_;         // by owner
  std::vector<float> sum_;            // scratch space for a chunk's mean before it is encoded
  std::map<uint32_t, Round> rounds_;  // by number: the incomplete rounds that any node has begun
  uint32_t round_ = 0;
  bool busy_ = false;
  bool combines_means_ = false;  // set by combine_means_exactly()
  std::span<float> values_;
  double own_weight_ = 0;
  double weight_ = 0;
  std::vector<bool> ended_;  // by chunk: whether its mean is known
  size_t open_chunks_ = 0;   // chunks whose mean is missing
};

}  // namespace hemiola
