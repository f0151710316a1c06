#include "hemiola/average/schemes/fastest_only.h"

#include "hemiola/average/replicas/messages.h"
#include "hemiola/average/schemes/neighbour_rounds.h"

namespace hemiola {

FastestOnly::FastestOnly(ReplicaGroup& replica_group)
    : Strategy(replica_group), graph_(mixing_graph(replica_group)) {}

void FastestOnly::send(WorkerId from, WorkerId to, bool is_answer, Outbox& out) {
  const PeerHead head{from, to, 0, is_answer};
  out.send(replica_group_.node_of(to), Kind::mix, with_floats(head, replica_group_.values(from)));
}

void FastestOnly::stepped(WorkerId worker, Instant, Outbox& out) {
  for (const uint32_t to : graph_.neighbours[worker.value]) send(worker, WorkerId{to}, false, out);
  if (graph_.neighbours[worker.value].empty()) replica_group_.release(worker, out);
}

void FastestOnly::became_idle(WorkerId, Instant, Outbox&) {}

void FastestOnly::on_message(const Envelope& message, Instant, Outbox& out) {
  const auto [kind, head, tail] = PeerMessage::of(message, replica_group_.place());
  if (tail.size() != replica_group_.values() * sizeof(float)) refuse("an invalid replica");
  if (!replica_group_.waits(head.to)) {
    // Reply to the sender, because two workers could otherwise wait for each other.
    if (head.extra == 0) send(head.to, head.from, true, out);
    return;
  }
  const auto theirs = floats_of(tail);
  const auto own = replica_group_.values(head.to);
  for (size_t i = 0; i < own.size(); ++i) own[i] = (own[i] + theirs[i]) / 2;
  count_reason("the first replica of a neighbour had arrived");
  replica_group_.release(head.to, out);
}

}  // namespace hemiola
