// The exact mean over all nodes of one vector each, the same bits on every node.
//
// Each node owns a block of the vector. It receives every node's part of the block, adds the parts
// in order of nodes, and sends the mean to all. So each node sends 2 (n - 1) / n of the vector, in
// two hops, whatever n. A short vector is sent whole to every node, in one hop.
//
// Blocks are cut into pieces, so that adding and sending overlap. When the mean of a piece arrives,
// the next piece is sent: a window of kAheadBytes for each owner, which stays in the caches however
// long the vector is. A node that begins a round sends something to every other node: if all
// workers of that node rest, it learns of the round only by this (wanted()).
//
// With a codec, parts and means are encoded: twice on the way from node to node, whatever n. The
// owner, too, takes the decoded mean, so that all nodes stay equal. What a biased codec leaves out
// is added to the next round's message (error feedback). Short vectors are not encoded.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <vector>

#include "hemiola/average/replicas/messages.h"
#include "hemiola/codec/error_feedback.h"
#include "hemiola/core/place.h"
#include "hemiola/core/state_machine.h"

namespace hemiola {

class Reduction {
 public:
  static constexpr size_t kPiece = 32 << 10;        // floats
  static constexpr size_t kAheadBytes = 256 << 10;  // and at least one piece
  // A vector is short if a node sends at most kShort floats of it to all others together; with a
  // codec, if it has at most kShortEncoded floats.
  static constexpr size_t kShort = 24 << 10;
  static constexpr size_t kShortEncoded = 2 << 10;

  // `lane` tells a node's reductions apart. `codec` outlives this; nullptr: floats are not encoded.
  Reduction(const Place& place, uint32_t lane, size_t floats, const Codec* codec = nullptr,
            uint64_t seed = 0);

  // Begins the next round with this node's part. The mean is the sum of all nodes' values over the
  // sum of their weights; with weight 0 a node's values do not count. The caller leaves `values`
  // alone until the round is over; then they hold the mean. Returns true if it is over at once.
  bool begin(std::span<float> values, double weight, Outbox& out);
  bool busy() const { return busy_; }

  // Others have begun a round that this node has not begun.
  bool wanted() const { return !busy_ && rounds_.contains(round_); }

  // For messages part and total of this lane. Returns true if this ends the round that the node has
  // begun. Throws std::runtime_error for an invalid message.
  bool on_message(const Envelope& message, Outbox& out);

  // Between two rounds: their number, and what codecs remember; see Strategy::state.
  void state(StateFields& fields);

  // Called when no round follows. Adds to `sum`, laid out like the values, what a biased codec has
  // left out of this node's parts and, times the sum of weights, of its means. A round that has not
  // ended counts as not sent. Returns false without a biased codec.
  bool take_back(std::span<float> sum);

  uint32_t round() const { return round_; }  // the current one, or the next
  double weight() const { return weight_; }  // sum over all nodes in the last round
  std::optional<NodeId> waits_for() const;   // the first whose part or mean is missing

 private:
  struct Piece {
    uint32_t owner = 0;
    size_t from = 0, count = 0;
    std::optional<ErrorFeedback> left_out;  // by this node, with a biased codec
    CodecMemory memory;                     // with an unbiased one
  };
  // Parts of the pieces that this node adds up.
  struct Gathered {
    std::vector<Bytes> parts;  // by node
    uint32_t present = 0;
  };
  using Round = std::map<uint32_t, Gathered>;  // by piece
  // The pieces of one owner.
  struct Block {
    uint32_t first = 0, end = 0;
    uint32_t next = 0;  // the first whose part has not been sent
  };

  bool adds_up(const Piece& piece) const { return is_short_ || piece.owner == place_.self.value; }
  Bytes packed(const PieceHead& head, std::span<const float> floats);
  bool fits(const Piece& piece, const Bytes& body, double weight) const;
  void send_parts(Outbox& out);
  void send_next_part(NodeId to, Outbox& out);
  bool take_total(const Envelope& message, const PieceHead& head, Outbox& out);
  void take(const Bytes& body, bool first, std::span<float> sum) const;
  Bytes mean(const PieceHead& head, const Gathered& gathered, double own_weight);
  Bytes encoded_mean(const PieceHead& head, const Gathered& gathered, double own_weight);
  bool add_up(uint32_t piece, Gathered& gathered, Outbox& out);
  bool end_piece();

  const Place place_;
  const uint32_t lane_;
  const bool is_short_;
  const size_t ahead_;  // pieces
  const Codec* const codec_;
  const uint64_t seed_;
  std::vector<Piece> pieces_;
  std::vector<Block> blocks_;         // by owner
  std::vector<float> sum_;            // of a piece, before it is encoded
  std::map<uint32_t, Round> rounds_;  // begun by any node
  uint32_t round_ = 0;
  bool busy_ = false;
  std::span<float> values_;
  double own_weight_ = 0;
  double weight_ = 0;
  std::vector<bool> ended_;  // by piece
  size_t open_ = 0;          // pieces whose mean is missing
};

}  // namespace hemiola
