// The headers of the messages with which workers average their replicas (copies of the model). The
// payload that follows a header is described in the code that sends it. The *scheme* is the job's
// method of averaging, such as local SGD or gossip, and a *round* is one exchange under it. Long
// vectors are sent in pieces, called *chunks*.
#pragma once

#include <stdexcept>

#include "hemiola/core/message.h"
#include "hemiola/core/place.h"
#include "hemiola/core/wire.h"

namespace hemiola {

// A message is malformed, or not expected in the receiver's state. The averaging protocol catches
// this exception, drops the message and logs the reason. Any other exception that occurs while a
// message is handled ends the node, because the message was valid and its sender relies on it.
class InvalidMessage : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

[[noreturn]] inline void refuse(std::string_view why) { throw InvalidMessage(std::string(why)); }

inline std::span<const float> floats_of(const Bytes& bytes) {
  return {reinterpret_cast<const float*>(bytes.data()), bytes.size() / sizeof(float)};
}

// A message between the workers `head.from` and `head.to`. The concept Packed means a trivially
// copyable type, which is sent as the bytes that it has in memory.
template <Packed Head>
struct WorkerMessage {
  Kind kind{};  // the type of the message, such as Kind::idle
  Head head;
  Bytes tail;  // the payload after the header

  // Parses a message. Rejects it unless it is from a worker of the sending node to a worker of this
  // node. `place` says which worker runs on which node.
  static WorkerMessage of(const Envelope& message, const Place& place) {
    Reader reader(message.body);
    const auto read = reader.get<Head>();
    const bool fits = reader.ok() && read.from.value < place.workers() &&
                      place.node_of(read.from) == message.from &&
                      place.node_of(read.to) == place.self;
    if (!fits) refuse("an invalid message between workers");
    return {message.kind, read, message.body.slice(sizeof read, reader.left())};
  }
};

// Builds a message of `head` and `count` floats, which `fill(float*)` writes.
template <Packed Head, class Fill>
Bytes with_floats(const Head& head, size_t count, Fill&& fill) {
  static_assert(sizeof(Head) % sizeof(float) == 0);
  MutableBytes body(sizeof(Head) + count * sizeof(float));
  std::memcpy(body.data(), &head, sizeof(Head));
  fill(reinterpret_cast<float*>(body.data() + sizeof(Head)));
  return std::move(body).freeze();
}

template <Packed Head>
Bytes with_floats(const Head& head, std::span<const float> floats) {
  return with_floats(head, floats.size(), [&](float* to) {
    if (!floats.empty()) std::memcpy(to, floats.data(), floats.size_bytes());
  });
}

// Kind::idle: the worker has no work left in this pass over the training data, and all exchanges
// that it began are complete. If `worker` is kNoWorker, this holds for all workers.
struct IdleHead {
  uint32_t pass = 0;
  WorkerId worker;
};

// Several all-reduces can run at the same time. Each uses its own *lane*, which its messages name.
enum Lane : uint32_t {
  kLaneOfRounds,       // the scheme's averaging during training
  kLaneOfMean,         // the mean of all replicas after a pass over the data
  kLaneOfMeanAtStart,  // the mean of all replicas after the set of nodes has changed
  // The following two lanes may be in use at the same time as kLaneOfMean if the replicas are kept
  // in the arrays of the user's own program (schemes/mean_in_place.h).
  kLaneOfStatistics,     // values that are not trained, such as batch normalisation's variances
  kLaneOfOuterMomentum,  // the momentum of the outer optimiser, as in DiLoCo
};

// Kind::chunk_part: in an all-reduce (schemes/reduction.h), a node's contribution to one chunk of
// the vector, sent to the node that adds up that chunk (its owner). The all-reduce computes a
// weighted mean. A contribution's weight is usually the number of replicas or training examples
// that it covers, and one of weight 0 has no floats.
// Kind::chunk_mean: the mean of the chunk, sent by its owner to all nodes. The scheme `merge`
// (schemes/merging.h) does not simply average the nodes' changes, which can shift the mean
// prediction of a linear model. It reuses `weight` in this message for the amount that must be
// added to the model's intercept to undo that shift.
struct ChunkHead {
  uint32_t lane = 0;   // distinguishes concurrent all-reduces
  uint32_t round = 0;  // numbers the successive all-reduces of a lane
  uint32_t chunk = 0;
  uint32_t worker = 0;  // the sender under DiLoCo, where each worker sends its own contribution
  double weight = 0;    // of the contribution in chunk_part, and of all of them in chunk_mean
};

// The header of a message between two workers, as in schemes/gossip.h and
// schemes/neighbour_rounds.h.
struct PeerHead {
  WorkerId from;
  WorkerId to;
  uint32_t round = 0;
  // In a message with model values, the number of the chunk. Some control messages use it for an
  // argument of their own, such as a second round number.
  uint32_t extra = 0;
};
using PeerMessage = WorkerMessage<PeerHead>;

}  // namespace hemiola
