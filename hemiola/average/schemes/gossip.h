// gossip(H): after every H steps a worker averages with one other, and nobody waits for anybody.
// Lian, Zhang, Zhang, Liu: Asynchronous Decentralized Parallel Stochastic Gradient Descent (ICML
// 2018); with H > 1: Nadiradze et al., SwarmSGD (NeurIPS 2021).
//
//   propose: the asker's values
//   accept:  the other's values from before the exchange; busy: ask another worker
//
// Each side adds half the difference of the two values sent. So steps made meanwhile stay, and the
// sum over both is unchanged. A worker that waits for an answer itself answers busy instead of
// making the asker wait, so there is no deadlock on any graph. If two workers ask each other at the
// same time, each takes the other's question for the answer. A question of the partner always
// has crossed the open one: an answer would have arrived before it.
//
// With a codec, values between nodes are messages of LinkCopies. A question changes the copy even
// if it is answered busy. Workers mix the copies as of the question and its answer: until a worker
// has both, it sends that partner nothing else.
#pragma once

#include <optional>
#include <vector>

#include "hemiola/average/replicas/messages.h"
#include "hemiola/average/replicas/strategy.h"
#include "hemiola/average/schemes/link_copies.h"
#include "hemiola/core/random.h"
#include "hemiola/core/stats.h"

namespace hemiola {

class Gossip final : public Strategy {
 public:
  explicit Gossip(ReplicaGroup& replica_group);

  void stepped(WorkerId worker, Instant now, Outbox& out) override;
  void rested(WorkerId, Instant, Outbox&) override {}
  void on_message(const Envelope& message, Instant now, Outbox& out) override;
  bool settled(WorkerId worker) const override { return !member(worker).asked; }
  std::string waits_for(WorkerId) const override { return "nobody"; }
  // After H steps: one exchange that the worker asked for, and one that it was asked for.
  double usual_delay() const override { return 2.0 / replica_group_.options().rule.every; }

  // For each step, how many exchanges changed the worker's values while it computed.
  const StalenessHistogram& staleness() const { return staleness_; }

 private:
  struct Member {
    std::vector<WorkerId> partners;
    Random draws{0};
    uint32_t due = 0;  // steps to the next question
    uint32_t busy_in_a_row = 0;
    std::optional<WorkerId> asked;  // and has not answered yet
    Bytes sent;                     // the values in that question
    std::optional<WorkerId> was_busy;
    uint32_t mixes = 0;             // since the worker was last released
    std::vector<PeerMessage> held;  // for sabotage only: questions that wait
  };

  Member& member(WorkerId worker) {
    return members_[worker.value - replica_group_.local()[0].value];
  }
  const Member& member(WorkerId w) const {
    return members_[w.value - replica_group_.local()[0].value];
  }
  AverageSabotage sabotage() const { return replica_group_.options().sabotage; }

  WorkerId draw_partner(Member& m);
  Bytes send_values(Kind kind, WorkerId from, WorkerId to, Outbox& out);
  void on_question(const PeerMessage& question, Outbox& out);
  void on_answer(const PeerMessage& answer, Outbox& out);
  void on_busy(Member& m);
  void add_half(const PeerMessage& theirs, const Bytes& mine);

  ReplicaGroupLinks links_;
  std::vector<Member> members_;  // of the local workers
  StalenessHistogram staleness_;
};

}  // namespace hemiola
