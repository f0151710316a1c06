// Implements the setting sync.scheme = gossip(H): asynchronous pairwise averaging, in which nobody
// waits for anybody.
//
// Each worker trains its own copy of the model, called its replica, whose floats are its *values*.
// After every H steps it averages them with those of one random neighbour in the communication
// graph, and goes on computing meanwhile. See Lian, Zhang, Zhang, Liu: Asynchronous Decentralized
// Parallel Stochastic Gradient Descent (ICML 2018), and for H > 1 Nadiradze et al., SwarmSGD
// (NeurIPS 2021). Values are sent in *chunks*, pieces that each fit into one message. The worker
// that starts an exchange is its proposer. The messages are:
//
//   propose   the first chunk of the proposer's values
//   accept    the first chunk of the partner's values
//   busy      the partner declines, and the proposer tries another worker later
//   mix       each further chunk, in both directions (chunk_exchange.h)
//
// Each side adds (the chunk that it received - the chunk that it sent) / 2 to its current values.
// The updates of steps made in the meantime are therefore kept, and the sum of both replicas does
// not change.
//
// A worker is *engaged* while it waits for an answer or for further chunks. It then proposes
// nothing, and replies `busy` instead of making a proposer wait, so there is no deadlock on any
// graph. If two workers propose to each other at the same time, each treats the other's proposal as
// the answer. This is safe because messages are ordered: had the partner answered first, the answer
// would have arrived before its proposal.
//
// With a codec (lossy compression), both ends of a link between nodes keep the same approximate
// copy of the sender's values, and a message holds only the difference from that copy
// (link_copies.h). A proposal updates that copy even if it is declined. A worker sends its partner
// a new version of a chunk only after it has averaged (mixed) the previous one. Both workers
// therefore mix the same two approximate copies.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "hemiola/average/replicas/messages.h"
#include "hemiola/average/replicas/strategy.h"
#include "hemiola/average/schemes/chunk_exchange.h"
#include "hemiola/core/random.h"
#include "hemiola/core/stats.h"

namespace hemiola {

// Strategy is the interface of all methods of averaging replicas. One object serves all workers of
// a node. Its methods put the messages to be sent into the Outbox `out`.
class Gossip final : public Strategy {
 public:
  // `replica_group` holds the copies of the model that this node's workers train.
  explicit Gossip(ReplicaGroup& replica_group);

  // A worker may keep its replica in two buffers: one that training updates, and its values, which
  // exchanges use. This method says whether the latest updates must be copied into its values
  // before stepped(). That is needed only for a step after which it proposes. The worker answers
  // proposals with the values last copied.
  bool needs_values(WorkerId worker) const override;
  // Called when the worker has finished a step.
  void stepped(WorkerId worker, Instant now, Outbox& out) override;
  // An *idle* worker, one that has no work left in this epoch, proposes nothing more, but still
  // answers.
  void became_idle(WorkerId, Instant, Outbox&) override {}
  void on_message(const Envelope& message, Instant now, Outbox& out) override;
  bool exchanges_complete(WorkerId worker) const override { return !member(worker).exchange; }
  // Whether this node has also completed the exchanges that others have proposed. This is checked
  // separately, because a proposer can finish an exchange while its last chunks are still on their
  // way to its partner.
  bool all_exchanges_complete() const override;
  // A node need not hear from each other node directly that its workers are idle. It is enough that
  // node 0 collects these announcements.
  bool needs_idle_from_each_node() const override { return false; }
  // Whom a blocked worker waits for, for log messages. Gossip never blocks a step.
  std::string waits_for(WorkerId) const override { return "nobody"; }
  // How many exchanges change a worker's values during one step if all workers are equally fast. In
  // H steps (`rule.every`) a worker proposes one exchange and, on average, accepts one.
  double expected_delay() const override { return 2.0 / replica_group_.options().rule.every; }

  // A histogram over the steps of how many exchanges changed the worker's values while it computed.
  const StalenessHistogram& staleness() const { return staleness_; }

 private:
  // The state of one worker of this node.
  struct Member {
    std::vector<WorkerId> partners;  // its neighbours in the graph
    Random random{0};
    uint32_t steps_until_proposal = 0;
    uint32_t busy_in_a_row = 0;  // consecutive declined proposals; it backs off exponentially
    std::unique_ptr<ChunkExchange> exchange;  // null unless the worker is engaged
    WorkerId partner;                         // in that exchange
    bool awaits_answer = false;               // it has proposed that exchange
    std::optional<WorkerId> last_busy_partner;
    uint32_t mixes = 0;  // exchanges since the worker began its current step
    // These are used only with sabotage(): unanswered proposals, and what the last answer added to
    // the first chunk of the worker's values.
    std::vector<PeerMessage> held_proposals;
    std::vector<float> last_change;
  };

  // local() lists this node's workers in order.
  Member& member(WorkerId worker) {
    return members_[worker.value - replica_group_.local()[0].value];
  }
  const Member& member(WorkerId w) const {
    return members_[w.value - replica_group_.local()[0].value];
  }
  // A deliberate defect that a test may enable, to prove that its checks detect it.
  AverageSabotage sabotage() const { return replica_group_.options().sabotage; }

  WorkerId draw_partner(Member& m);
  void on_proposal(const PeerMessage& proposal, Outbox& out);
  void on_answer(const PeerMessage& answer, Outbox& out);
  void on_busy(Member& m);
  // Mixes the chunks that have arrived, and ends the exchange after the last.
  void advance(WorkerId worker, Outbox& out);

  ReplicaGroupLinks links_;      // builds the messages, and keeps the copies for a codec
  std::vector<Member> members_;  // of the local workers
  StalenessHistogram staleness_;
};

}  // namespace hemiola
