// gossip(H): asynchronous pairwise averaging, in which nobody waits for anybody.
//
// Each worker trains its own copy of the model, called its replica, whose floats are its *values*.
// After every H steps it averages them with those of one random neighbour in the communication
// graph, and goes on computing meanwhile. See Lian, Zhang, Zhang, Liu: Asynchronous Decentralized
// Parallel Stochastic Gradient Descent (ICML 2018), and for H > 1 Nadiradze et al., SwarmSGD
// (NeurIPS 2021). The messages are:
//
//   propose   the first chunk of the proposer's values
//   accept    the first chunk of the partner's values
//   busy      the partner declines, and the proposer tries another worker later
//   mix       each further chunk, in both directions (chunk_exchange.h)
//
// Each side adds half the difference between the two chunks that were sent. Steps made in the
// meantime are therefore kept, and the sum of both replicas does not change.
//
// A worker is *engaged* while it waits for an answer or for further chunks. It then proposes
// nothing, and replies `busy` instead of making a proposer wait, so there is no deadlock on any
// graph. If two workers propose to each other at the same time, each treats the other's proposal as
// the answer. This is safe because messages are ordered: had the partner answered first, the answer
// would have arrived before its proposal.
//
// With a codec (lossy compression), both ends of a link between nodes keep the same approximate
// copy of the sender's values, and a message holds only the difference from that copy
// (link_copies.h). A proposal updates that copy even if it is declined. Both workers mix the same
// copies, because a worker sends its partner a chunk again only after it has mixed it.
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

class Gossip final : public Strategy {
 public:
  // `replica_group` holds the copies of the model that this node's workers train.
  explicit Gossip(ReplicaGroup& replica_group);

  // Only a step after which the worker proposes. It answers with the values that it has.
  bool needs_values(WorkerId worker) const override;
  void stepped(WorkerId worker, Instant now, Outbox& out) override;
  // A worker that has no work left in this pass over the data proposes nothing more, but still
  // answers.
  void became_idle(WorkerId, Instant, Outbox&) override {}
  void on_message(const Envelope& message, Instant now, Outbox& out) override;
  bool exchanges_complete(WorkerId worker) const override { return !member(worker).exchange; }
  // A proposer is finished when it has sent its last chunks, which its partner may still lack.
  bool all_exchanges_complete() const override;
  // Node 0 may collect the announcements that workers have no work left in the epoch.
  bool needs_idle_from_each_node() const override { return false; }
  std::string waits_for(WorkerId) const override { return "nobody"; }
  // How many exchanges change a worker's values during one step if all are equally fast. In H steps
  // a worker proposes one exchange and, on average, accepts one.
  double expected_delay() const override { return 2.0 / replica_group_.options().rule.every; }

  // For each step, how many exchanges changed the worker's values while it computed.
  const StalenessHistogram& staleness() const { return staleness_; }

 private:
  // The state of one worker of this node.
  struct Member {
    std::vector<WorkerId> partners;  // its neighbours in the graph
    Random draws{0};
    uint32_t due = 0;  // steps until the next proposal
    uint32_t busy_in_a_row = 0;
    std::unique_ptr<ChunkExchange> exchange;  // null unless the worker is engaged
    WorkerId partner;                         // in that exchange
    bool awaits_answer = false;               // it has proposed that exchange
    std::optional<WorkerId> was_busy;         // the partner that last declined
    uint32_t mixes = 0;                       // exchanges since the worker began its current step
    // These are used only with sabotage(): unanswered proposals, and what the last answer added.
    std::vector<PeerMessage> held;
    std::vector<float> last_change;
  };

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
