// Decentralised SGD in rounds, in which each worker *mixes* its replica (its copy of the model)
// with those of its neighbours in a graph, which means that it takes their weighted mean.
//
// This file implements two *schemes* (methods of averaging). Under `consensus` (D-PSGD: Lian et al.
// 2017) a worker waits for all its neighbours in every round, so one straggler slows down the whole
// graph.
//
// Under `backup_workers` (Xiong et al., arXiv 2102.06280, 2021) any worker may *close* a round
// early, so that no further worker joins it. It does so when both ends of an edge of a spanning
// tree have finished their step, and they have not yet mixed with each other in the current
// *cycle*, a series of rounds that lasts until every edge of the tree has been used (close_rule.h).
// The decision is flooded along the graph. The workers that are *ready* by then, which means that
// they have finished their step, mix with those of their neighbours that are also ready. The others
// continue computing on unchanged replicas, and take part in the first round that closes after they
// finish. Once a round is closed, nobody waits for a computation.
//
// Both ends of an edge must agree on whether it is used. Under `backup_workers`, in each round a
// worker therefore sends each neighbour either `done` (it takes part) or `skip` (the round closed
// before it was ready). An edge is used if both ends sent `done`, and only then do they send their
// replicas, in `mix` messages.
//
// The weights are the Metropolis weights of the whole graph. If an edge is not used, each end adds
// that edge's weight to the weight of its own replica, so every round preserves the mean of all
// replicas.
//
// With a codec (lossy compression), workers on different nodes mix approximations of their
// replicas, which both ends of the edge know (link_copies.h).
//
// The replicas travel in chunks (chunk_exchange.h). A chunk is mixed only when it has arrived from
// all neighbours whose edges are used, so a round multiplies every chunk by the same matrix of
// weights. A worker's *values* (the floats of its replica) are read and changed only while it is
// ready, because it then waits and does not compute.
//
// A worker is *idle* when it has no work left in the current pass over the data. It then starts no
// round, but takes part in those of the others.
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

// The graph that the job's settings name. A ReplicaGroup stands for all workers of the job. The
// default is a ring for up to four workers, and otherwise a random graph of degree four.
Graph mixing_graph(const ReplicaGroup& replica_group);

// One worker's record of a round in which it took part.
struct MixRecord {
  uint32_t round = 0;
  uint32_t cycle = 0;  // the first round of its cycle (close_rule.h), as far as the worker knew
  std::vector<uint8_t> used;  // by neighbour; 0 if the neighbour missed the round
  MixRow row;                 // the weights with which it mixed
};

// The protocol on one node. The node calls stepped() when a worker has finished a step, and
// became_idle() when it has become idle. replicas/strategy.h has the details of the overridden
// methods.
class NeighbourRounds final : public Strategy {
 public:
  // How often a worker took part. The fewer its rounds, the less its data weigh in the result.
  struct Participation {
    uint64_t taken = 0, missed = 0;
    uint32_t longest_gap = 0;  // the most consecutive rounds missed
  };

  explicit NeighbourRounds(ReplicaGroup& replica_group);

  // Whether stepped() will read the worker's values.
  bool needs_values(WorkerId worker) const override { return !member(worker).neighbours.empty(); }
  void stepped(WorkerId worker, Instant now, Outbox& out) override;
  void became_idle(WorkerId worker, Instant now, Outbox& out) override;
  void on_message(const Envelope& message, Instant now, Outbox& out) override;
  // For a worker that became idle in round r: whether all workers have finished all rounds < r.
  bool exchanges_complete(WorkerId worker) const override;
  // Whether no worker of this node is taking part in a round. An idle worker may have joined a
  // round of the next pass, and must not compute until that round has ended.
  bool all_exchanges_complete() const override;
  // The factor by which the update of the worker's last step is multiplied. It is 1, unless the
  // setting sync.participation is "corrected", which compensates for missed rounds. Then it is 1
  // plus the number of rounds that the worker has missed since it last took part, but at most
  // AverageOptions::max_correction (4 by default).
  float step_weight(WorkerId worker) const override;
  // Whom the worker waits for, as text for a warning: "worker 3".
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
  static constexpr size_t kRecent = 8;  // how many rounds recent() keeps

  // An upper bound on how many rounds another worker can be ahead: every worker takes part in at
  // least one round of each cycle, and the workers' current rounds span at most two cycles. It
  // serves only to reject invalid messages, so it need not be tight.
  uint32_t max_rounds_ahead() const { return 4 * replica_group_.size() + 64; }

  // The messages received from a neighbour for one round.
  struct PeerRound {
    bool done = false, skips = false;  // `done`: it takes part; `skips`: it has sent `skip`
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
    std::unique_ptr<TreeRule> rule;  // decides when to close a round; nullptr under consensus
    std::unique_ptr<EndedRounds> ended_rounds;  // finds out when all workers have finished a round
    uint32_t round = 0;                         // the round that it is in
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

  // Whether the protocol allows the neighbour to send this kind of message for `round` now.
  bool is_valid(const Member& m, const Neighbour& from, Kind kind, uint32_t round) const;
  void record_message(Member& m, Neighbour& from, const PeerMessage& message, Outbox& out);
  ChunkExchange& exchange_of(Member& m, uint32_t round);
  // Takes the worker through as many rounds as the messages so far allow.
  void advance(Member& m, Outbox& out);
  // Whether the worker can take part in its current round: it has finished a step, or it is idle
  // and the round is closed or a neighbour takes part in it.
  bool becomes_ready(const Member& m) const;
  // Marks the worker as ready. Under `backup_workers` it also sends `done` to its neighbours.
  void mark_ready(Member& m, Outbox& out);
  // Closes the current round if the scheme allows that now.
  void try_close_round(Member& m, Outbox& out);
  // Records that the rounds before `closed` are closed, and tells the neighbours other than
  // `received_from`. A worker that is neither ready nor idle does not tell them if the last closed
  // round is its current one, because the `skip` that it will send has the same effect.
  void raise_closed(Member& m, uint32_t closed, WorkerId received_from, Outbox& out);
  void skip_round(Member& m, Outbox& out);
  // Sends and mixes the chunks that it can. Returns true once all are mixed.
  bool exchange(Member& m, Outbox& out);
  void end_round(Member& m, Outbox& out);
  void next_round(Member& m);
  // Sends a message without values of the model, such as `done` or `skip`. Only Member::rule needs
  // `extra`, to report the round after the last use of a tree edge below the sender.
  void send_control(const Member& m, WorkerId to, Kind kind, uint32_t round, Outbox& out,
                    uint32_t extra = 0);
  // Sends the control messages that Member::rule and Member::ended_rounds have queued.
  void send_tree_messages(Member& m, Outbox& out);

  const bool backup_;            // the scheme is `backup_workers`
  Graph graph_, tree_;           // tree_ is a spanning tree of graph_
  ReplicaGroupLinks links_;      // encodes and decodes the replicas in messages
  std::vector<Member> members_;  // of the local workers
};

}  // namespace hemiola
