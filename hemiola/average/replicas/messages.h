// The headers of the averaging messages. Each payload is described in the code that sends it.
#pragma once

#include <stdexcept>

#include "hemiola/core/fields.h"
#include "hemiola/core/message.h"
#include "hemiola/core/place.h"

namespace hemiola {

// A message is malformed, or not expected in the receiver's state. The averaging protocol catches
// this exception, drops the message and logs the reason. Any other exception that occurs while a
// message is handled ends the node, because the message was valid and its sender relies on it.
class InvalidMessage : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

[[noreturn]] inline void refuse(std::string_view why) { throw InvalidMessage(std::string(why)); }

template <class Message>
Message decode_or_refuse(const Bytes& body) {
  std::optional<Message> message = try_decode<Message>(body);
  if (!message) refuse("a malformed message");
  return std::move(*message);
}

inline std::span<const float> floats_of(const Bytes& bytes) {
  return {reinterpret_cast<const float*>(bytes.data()), bytes.size() / sizeof(float)};
}

template <Packed Head>
struct WorkerMessage {
  Kind kind{};
  Head head;
  Bytes tail;  // the payload after the header

  // Rejects a message unless it is from a worker of the sending node to a worker of this node.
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

// All-reduces that run at the same time use different lanes.
enum Lane : uint32_t {
  kLaneOfRounds,       // the scheme's averaging during training
  kLaneOfMean,         // the mean of all replicas after a pass over the data
  kLaneOfMeanAtStart,  // the mean of all replicas after a membership change
  // Borrowed replicas use these two together with kLaneOfMean (schemes/mean_in_place.h).
  kLaneOfStatistics,
  kLaneOfOuterMomentum,
};

// Kind::chunk_part carries a node's contribution to the chunk's owner (schemes/reduction.h), and
// has no floats if its weight is 0. Kind::chunk_mean carries the mean back to all nodes. Under
// `merge`, a part's weights follow its rows instead, and the `weight` of chunk_mean is the
// correction of the mean prediction. DiLoCo also uses this header for Kind::chunk_taken.
struct ChunkHead {
  uint32_t lane = 0;
  uint32_t round = 0;  // numbers the successive all-reduces of a lane
  uint32_t chunk = 0;
  uint32_t worker = 0;  // the sender under DiLoCo, where each worker sends its own contribution
  double weight = 0;    // of the contribution in chunk_part, and of all of them in chunk_mean
};

struct PeerHead {
  WorkerId from;
  WorkerId to;
  uint32_t round = 0;
  // The number of the chunk, or an argument of a control message.
  uint32_t extra = 0;
};
using PeerMessage = WorkerMessage<PeerHead>;

}  // namespace hemiola
