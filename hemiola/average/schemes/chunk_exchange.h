// One worker's side of a symmetric exchange with one or more partners, in a window of chunks.
//
// The worker remembers what it has sent of a chunk until every partner's has arrived. It then
// *mixes* the chunk, adding weight * (theirs - sent) for each partner, and sends a further one.
// With a codec, it mixes the public copies with a reduced weight (link_copies.h).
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
  // `replica_group` and `links` must outlive this object.
  ChunkExchange(ReplicaGroup& replica_group, ReplicaGroupLinks& links, WorkerId self,
                uint32_t round = 0)
      : replica_group_(replica_group), links_(links), self_(self), round_(round) {}

  // Adds `partner`, and sends it only the first chunk, as `kind`.
  void begin(WorkerId partner, float weight, Kind kind, Outbox& out);
  // Sends all partners the chunks that the window allows, as Kind::mix.
  void send_window(Outbox& out);
  // Keeps a chunk for mix(). This call does not touch the values, and may precede begin(). Throws
  // InvalidMessage if the chunk is malformed or out of order.
  void receive(const PeerMessage& message);
  // Mixes the chunks that have arrived from all partners, and sends further ones. Returns whether
  // the exchange is complete. REQUIRES: begin() has been called for every partner.
  bool mix(Outbox& out);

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
