// gossip(H): every H steps a worker averages with one random neighbour, and goes on computing
// meanwhile. See Lian, Zhang, Zhang, Liu: Asynchronous Decentralized Parallel Stochastic Gradient
// Descent (ICML 2018), and for H > 1 Nadiradze et al., SwarmSGD (NeurIPS 2021).
//
//   propose   the first chunk of the proposer's values
//   accept    the first chunk of the partner's values
//   busy      the partner declines, and the proposer tries another worker later
//   mix       each further chunk, in both directions (chunk_exchange.h)
//
// A worker in an exchange proposes nothing and replies `busy`, so there is no deadlock on any
// graph. If two proposals cross, each counts as the answer to the other. This is safe because
// messages are ordered: an earlier answer would have arrived first.
//
// With a codec, even a declined proposal updates the public copy (link_copies.h). A worker sends a
// new version of a chunk only after mixing the previous one, so both sides mix the same copies.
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
  explicit Gossip(ReplicaGroup& replica_group);

  // True only for a step after which it proposes. It answers with the values last collected.
  bool needs_values(WorkerId worker) const override;
  bool works_in_background() const override { return true; }
  void stepped(WorkerId worker, Instant now, Outbox& out) override;
  // An idle worker proposes nothing more, but still answers.
  void became_idle(WorkerId, Instant, Outbox&) override {}
  void on_message(const Envelope& message, Instant now, Outbox& out) override;
  bool exchanges_complete(WorkerId worker) const override { return !member(worker).exchange; }
  // A proposer can finish an exchange while its last chunks are still on their way to its partner.
  bool all_exchanges_complete() const override;
  bool needs_idle_from_each_node() const override { return false; }
  std::string waits_for(WorkerId) const override { return "nobody"; }
  // In H steps a worker proposes one exchange and, on average, accepts one.
  double expected_delay() const override { return 2.0 / replica_group_.options().rule.every; }

  // The delays of the steps.
  const StalenessHistogram& staleness() const { return staleness_; }

 private:
  struct Member {
    std::vector<WorkerId> partners;
    Random random{0};
    uint32_t steps_until_proposal = 0;
    uint32_t busy_in_a_row = 0;
    std::unique_ptr<ChunkExchange> exchange;  // null between exchanges
    WorkerId partner;                         // in that exchange
    bool awaits_answer = false;               // it has proposed that exchange
    std::optional<WorkerId> last_busy_partner;
    uint32_t mixes = 0;  // exchanges since the worker began its current step
    // These are used only with sabotage(): unanswered proposals, and what the last answer added to
    // the first chunk of the worker's values.
    std::vector<PeerMessage> held_proposals;
    std::vector<float> last_change;
  };

  Member& member(WorkerId worker) {
    return members_[worker.value - replica_group_.local()[0].value];
  }
  const Member& member(WorkerId w) const {
    return members_[w.value - replica_group_.local()[0].value];
  }
  AverageSabotage sabotage() const { return replica_group_.options().sabotage; }

  WorkerId draw_partner(Member& m);
  void on_proposal(const PeerMessage& proposal, Outbox& out);
  void on_answer(const PeerMessage& answer, Outbox& out);
  void on_busy(Member& m);
  // Mixes the chunks that have arrived, and ends the exchange after the last.
  void advance(WorkerId worker, Outbox& out);

  ReplicaGroupLinks links_;
  std::vector<Member> members_;  // of the local workers
  StalenessHistogram staleness_;
};

}  // namespace hemiola
