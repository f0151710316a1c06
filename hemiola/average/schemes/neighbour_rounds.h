// Decentralised SGD in rounds, in which each worker mixes its replica with its neighbours'.
//
// Under `consensus` (D-PSGD: Lian et al. 2017) a worker waits for all its neighbours. Under
// `backup_workers` (Xiong et al., arXiv 2102.06280, 2021) any worker may *close* a round early
// (close_rule.h), and floods that decision. The workers that are ready by then mix with their ready
// neighbours. The others take part in the first round that closes after they finish their step.
//
// Both ends of an edge must agree on whether it is used. Under `backup_workers` a worker therefore
// sends each neighbour either `done` or `skip` in each round, and `mix` follows only if both sent
// `done`. An unused edge's Metropolis weight goes to the worker's own replica, so every round
// preserves the mean.
//
// A worker's values are read and changed only while it is ready, and thus blocked.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "hemiola/average/replicas/strategy.h"
#include "hemiola/average/schemes/chunk_exchange.h"
#include "hemiola/average/schemes/close_rule.h"
#include "hemiola/average/schemes/ended_rounds.h"

namespace hemiola {

// The default is a ring for up to four workers, and otherwise a random graph of degree four.
Graph mixing_graph(const ReplicaGroup& replica_group);

// One worker's record of a round in which it took part.
struct MixRecord {
  uint32_t round = 0;
  uint32_t cycle = 0;  // the first round of its cycle (close_rule.h), as far as the worker knew
  std::vector<uint8_t> used;  // by neighbour; 0 if the neighbour missed the round
  MixRow row;
};

class NeighbourRounds final : public Strategy {
 public:
  // How often a worker took part. The fewer its rounds, the less its data weigh in the result.
  struct Participation {
    uint64_t taken = 0, missed = 0;
    uint32_t longest_gap = 0;  // the most consecutive rounds missed
  };

  explicit NeighbourRounds(ReplicaGroup& replica_group);

  bool needs_values(WorkerId worker) const override { return !member(worker).neighbours.empty(); }
  void stepped(WorkerId worker, Instant now, Outbox& out) override;
  void became_idle(WorkerId worker, Instant now, Outbox& out) override;
  void on_message(const Envelope& message, Instant now, Outbox& out) override;
  // For a worker that became idle in round r: whether all workers have finished all rounds < r.
  bool exchanges_complete(WorkerId worker) const override;
  // An idle worker may have joined a round of the next pass, and must not compute until it ends.
  bool all_exchanges_complete() const override;
  // See AverageOptions::correct_participation.
  float step_weight(WorkerId worker) const override;
  std::string waits_for(WorkerId worker) const override;

  const Graph& graph() const { return graph_; }
  const Graph& tree() const { return tree_; }
  // The following functions require a worker of this node.
  const Participation& participation(WorkerId worker) const { return member(worker).participation; }
  std::span<const float> values(WorkerId worker) const { return replica_group_.values(worker); }
  uint32_t round(WorkerId worker) const { return member(worker).round; }
  // The last rounds in which the worker took part, oldest first.
  const std::deque<MixRecord>& recent(WorkerId worker) const { return member(worker).recent; }

 private:
  static constexpr size_t kRecent = 8;

  // An upper bound on how many rounds another worker can be ahead: every worker takes part in at
  // least one round of each cycle, and the workers' current rounds span at most two cycles. It
  // serves only to reject invalid messages, so it need not be tight.
  uint32_t max_rounds_ahead() const { return 4 * replica_group_.size() + 64; }

  // The messages received from a neighbour for one round.
  struct PeerRound {
    bool done = false, skips = false;
  };
  struct Neighbour {
    WorkerId id;
    float weight = 0;                      // of the edge
    std::map<uint32_t, PeerRound> rounds;  // for the current and later rounds
    bool sent = false;                     // the worker has begun to send it `mix` in this round
  };
  // A worker of this node. All rounds before `closed` are closed. After advance(), closed <= round
  // holds, unless the worker is still finishing a closed round in which it takes part.
  struct Member {
    WorkerId id;
    std::vector<Neighbour> neighbours;
    std::map<uint32_t, ChunkExchange> exchanges;  // by round; later rounds' chunks may come early
    std::unique_ptr<TreeRule> rule;               // nullptr under consensus
    std::unique_ptr<EndedRounds> ended_rounds;
    uint32_t round = 0;
    uint32_t closed = 0;
    uint32_t closed_by_self = 0;    // the round after the last that this worker closed
    uint32_t idle_since_round = 0;  // its round when it last became idle
    bool ready = false;             // takes part in its current round
    uint32_t missed = 0;            // rounds since it last took part
    Participation participation;
    std::deque<MixRecord> recent;
  };

  Member& member(WorkerId w) { return members_[w.value - replica_group_.local()[0].value]; }
  const Member& member(WorkerId w) const {
    return members_[w.value - replica_group_.local()[0].value];
  }

  bool is_valid(const Member& m, const Neighbour& from, Kind kind, uint32_t round) const;
  void record_message(Member& m, Neighbour& from, const PeerMessage& message, Outbox& out);
  ChunkExchange& exchange_of(Member& m, uint32_t round);
  // Takes the worker through as many rounds as the messages so far allow.
  void advance(Member& m, Outbox& out);
  bool becomes_ready(const Member& m) const;
  void mark_ready(Member& m, Outbox& out);
  void try_close_round(Member& m, Outbox& out);
  // Records that the rounds before `closed` are closed, and tells the other neighbours.
  void raise_closed(Member& m, uint32_t closed, WorkerId received_from, Outbox& out);
  void skip_round(Member& m, Outbox& out);
  // Sends and mixes the chunks that it can. Returns true once all are mixed.
  bool exchange(Member& m, Outbox& out);
  void end_round(Member& m, Outbox& out);
  void next_round(Member& m);
  void send_control(const Member& m, WorkerId to, Kind kind, uint32_t round, Outbox& out,
                    uint32_t extra = 0);
  void send_tree_messages(Member& m, Outbox& out);

  const bool backup_;
  Graph graph_, tree_;  // tree_ is a spanning tree of graph_
  ReplicaGroupLinks links_;
  std::vector<Member> members_;  // of the local workers
};

}  // namespace hemiola
