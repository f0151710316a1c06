// All-reduce: the weighted mean of one vector per node, bitwise equal on every node.
//
// Each node owns one block of the vector, adds the nodes' *parts* of it in their order, and sends
// the mean to all. A short vector is instead sent whole to every node, in one hop, or in a large
// job to a few owners. At most kWindowBytes are in flight to each owner, so the data in use stay in
// the CPU caches.
//
// If nodes share machines, the blocks are the pieces of replicas/machine_map.h. A delegate sends
// the owner one part for its whole machine, and passes the mean on. It never stores that part in
// its values, so a round that is abandoned leaves each value as it was, or equal to the mean.
//
// In kLaneOfRounds, a node that begins a round sends a message to every other node, which is how an
// idle node learns that it must take part.
//
// A codec encodes both parts and means, except of short vectors. The owner also uses the decoded
// mean, so that all nodes stay equal. A biased codec gets error feedback.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <vector>

#include "hemiola/average/replicas/machine_map.h"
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

  // `codec` must outlive this object, or be nullptr for plain floats. `machine_ids` is as for
  // MachineMap. REQUIRES: it is empty in kLaneOfRounds, and with a codec.
  Reduction(const Place& place, uint32_t lane, size_t floats, const Codec* codec = nullptr,
            uint64_t seed = 0, size_t chunk_floats = kChunk,
            std::span<const uint64_t> machine_ids = {});

  // Begins the next round, and returns true if it completes immediately. The mean is the sum of all
  // nodes' values divided by the sum of their weights; values with weight 0 are ignored. If all
  // weights are 0, the values must be equal on all nodes. The caller must not touch `values` until
  // the round is complete, when they hold the mean.
  bool begin(std::span<float> values, double weight, Outbox& out);
  // Normally the values given to begin() are already multiplied by their weight. After this call
  // they must be given unweighted, and their weighted mean is computed in double precision. That is
  // slower, but nothing can overflow, and a value that is equal on all nodes stays as it is.
  // REQUIRES: there is no codec.
  void combine_means_exactly() { combines_means_ = true; }
  bool busy() const { return busy_; }  // whether this node has begun a round that is not complete

  // Whether others have begun a round that this node has not begun.
  bool begun_by_others() const { return !busy_ && rounds_.contains(round_); }

  // Returns true if the message ends the round that this node has begun. Throws InvalidMessage.
  bool on_message(const Envelope& message, Outbox& out);

  // REQUIRES: !busy().
  void state(StateFields& fields);

  // After the last round, adds a biased codec's residuals to `sum`, or returns false if there is no
  // such codec. Those of this node's own block are errors of means, so they are multiplied by
  // weight(). If a round is incomplete, the residuals from before it are used.
  bool drain_residual(std::span<float> sum);

  uint32_t round() const { return round_; }  // the current one, or the next
  double weight() const { return weight_; }  // the sum of all weights in the last round
  std::optional<NodeId> waits_for() const;   // a node whose part or mean is missing

 private:
  struct Chunk {
    uint32_t block = 0;
    size_t from = 0, count = 0;
    std::optional<ErrorFeedback> feedback;  // with a biased codec
  };
  // The parts received so far of a chunk that this node adds up.
  struct Gathered {
    std::vector<Bytes> parts;  // by node; empty for those that have sent none
    uint32_t present = 0;      // how many nodes have contributed, including this one
  };
  using Round = std::map<uint32_t, Gathered>;  // by chunk
  // The chunks of one block, as a range of indices in chunks_.
  struct Block {
    uint32_t first = 0, end = 0;
    uint32_t next = 0;  // the first whose part has not been sent
  };

  bool gathers(uint32_t block) const {
    return machines_.gatherer(place_.self, block) == place_.self;
  }
  bool adds_up(const Chunk& chunk) const { return is_short_ || gathers(chunk.block); }
  bool owns(const Chunk& chunk) const {
    return is_short_ || machines_.owner(chunk.block) == place_.self;
  }
  bool expects_part(const Chunk& chunk, NodeId from) const;
  Bytes make_message(const ChunkHead& head, std::span<const float> floats);
  // Checks the size and the weight of a message for this chunk.
  bool fits(const Chunk& chunk, const Bytes& body, double weight) const;
  void send_parts(Outbox& out);
  void send_next_part(uint32_t block, Outbox& out);
  // take_mean(), count_part(), add_up() and end_chunk() return true if they complete the round.
  bool take_mean(const Envelope& message, const ChunkHead& head, Outbox& out);
  void copy_or_add(const Bytes& body, bool first, std::span<float> sum) const;
  // These two compute a chunk's mean, store it in values_, and return it as a message. On a
  // delegate, mean() instead returns the machine's part, and leaves values_ alone.
  Bytes mean(const ChunkHead& head, const Gathered& gathered, double own_weight);
  Bytes encoded_mean(const ChunkHead& head, const Gathered& gathered, double own_weight);
  // Counts one more contribution to a chunk, and calls add_up() if that was the last.
  bool count_part(uint32_t chunk, Gathered& gathered, Outbox& out);
  bool add_up(uint32_t chunk, Gathered& gathered, Outbox& out);
  bool end_chunk();

  const Place place_;
  const uint32_t lane_;
  const MachineMap machines_;
  // In kLaneOfRounds, or with up to 8 nodes, all blocks are used. Otherwise the first ones are: at
  // least one, and as many as can each have max(chunk_floats / 16, 16) floats.
  const uint32_t used_blocks_;
  const bool is_short_;
  const size_t window_;  // in chunks
  const Codec* const codec_;
  const uint64_t seed_;
  std::vector<Chunk> chunks_;
  std::vector<Block> blocks_;
  std::vector<float> sum_;            // scratch space for one chunk
  std::map<uint32_t, Round> rounds_;  // by number: the incomplete rounds that any node has begun
  uint32_t round_ = 0;
  bool busy_ = false;
  bool combines_means_ = false;
  std::span<float> values_;
  double own_weight_ = 0;
  double weight_ = 0;
  std::vector<bool> ended_;  // by chunk: whether its mean is known
  size_t open_chunks_ = 0;   // chunks whose mean is missing
};

}  // namespace hemiola
