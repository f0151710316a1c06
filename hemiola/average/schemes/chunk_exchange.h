// One worker's side of a symmetric exchange in which it averages its copy of the model with those
// of one or more other workers, its *partners*. The model's parameters (its *values*) travel in
// consecutive slices, called *chunks*.
//
// Sending a whole model as one message would need several copies of it, and messages have a maximum
// size. The worker therefore keeps only a fixed number of chunks, the *window*, in flight. The
// sizes of a chunk and of the window are in replicas/options.h. The worker remembers what it has
// sent of a chunk until the same chunk of every partner has arrived. It then *mixes* the chunk,
// which adds weight * (theirs - sent) to its own values for each partner, where `theirs` is the
// partner's chunk. For each chunk that it has mixed, it sends a further one. With compression,
// `theirs` and `sent` are the approximations of each side's values that both sides hold, and the
// weight is reduced according to how much the compression has lost, as link_copies.h describes.
//
// Invariants:
// - If a worker and its partner use the same weight, one gains exactly what the other loses,
//   whatever else changes the values in the meantime.
// - For each partner, at most one window of sent chunks and two windows of received ones are kept.
// - There is no deadlock, because sending a chunk depends only on earlier chunks.
#pragma once

#include <deque>
#include <map>

#include "hemiola/average/schemes/link_copies.h"

namespace hemiola {

class ChunkExchange {
 public:
  // `replica_group` gives access to the workers' copies of the model, and `links` encodes and
  // decodes chunks. Both must outlive this object. `round` numbers the exchange, and is written
  // into the header of each message.
  ChunkExchange(ReplicaGroup& replica_group, ReplicaGroupLinks& links, WorkerId self,
                uint32_t round = 0)
      : replica_group_(replica_group), links_(links), self_(self), round_(round) {}

  // Adds `partner` to the exchange, and sends it only the first chunk, as a message of the type
  // `kind`, which can mark it as the proposal or the acceptance of an exchange. Here and below,
  // `out` collects the messages to send.
  void begin(WorkerId partner, float weight, Kind kind, Outbox& out);
  // Sends all partners the chunks that the window allows, as Kind::mix, the message type for
  // ordinary chunks.
  void send_window(Outbox& out);
  // Keeps a chunk for mix(). This call does not touch the values, and may precede begin(). Throws
  // InvalidMessage if the chunk is malformed or out of order.
  void receive(const PeerMessage& message);
  // Mixes the chunks that have arrived from all partners, and sends further ones. Returns whether
  // the exchange is complete. REQUIRES: begin() has been called for every partner.
  bool mix(Outbox& out);

  // Whether the exchange cannot continue without another chunk from `partner`.
  bool waits_for(WorkerId partner) const;

 private:
  struct Partner {
    bool has_begun = false;
    float weight = 0;
    // The chunks that are not mixed yet. The first of each queue has the number `mixed_`.
    std::deque<Bytes> sent;
    std::deque<ReceivedChunk> received;
  };

  uint32_t chunks() const { return replica_group_.chunks(); }
  void send_next(WorkerId to, Partner& partner, Kind kind, Outbox& out);
  void mix_next();

  ReplicaGroup& replica_group_;
  ReplicaGroupLinks& links_;
  const WorkerId self_;
  const uint32_t round_;
  std::map<WorkerId, Partner> partners_;
  uint32_t mixed_ = 0;  // the number of chunks that have been mixed
};

}  // namespace hemiola
