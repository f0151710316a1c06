// Rounds of mixing along the edges of a graph: `consensus` (D-PSGD: Lian et al. 2017) and
// `backup_workers` (dynamic backup workers: Xiong et al., arXiv 2102.06280, 2021).
//
// consensus: in each round a worker takes the weighted mean of its own replica and all neighbours'.
//
// backup: the TreeRule of any worker may close a round, and all workers hear of it along the
// graph. Workers that are ready by then mix with those neighbours that are ready too. The others
// compute on, on replicas that nobody changes, and take part in the first round that is closed
// after they are done. Once a round is closed, nobody waits for a computation.
//
// In each round a worker tells each neighbour one of `done` (it takes part, whenever the round is
// closed) and `skip` (the round was closed too early for it). So both ends know whether their edge
// is used: if both said done. Only then `mix` carries replicas.
//
// Weights are the Metropolis weights of the whole graph. The weight of an unused edge stays with
// both its ends, so every round keeps the mean of all replicas.
//
// With a codec, `mix` between nodes carries a message of LinkCopies, and workers mix the copies.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "hemiola/average/replicas/strategy.h"
#include "hemiola/average/schemes/close_rule.h"
#include "hemiola/average/schemes/ended_rounds.h"
#include "hemiola/average/schemes/link_copies.h"

namespace hemiola {

// The graph of the options. Default: a ring for up to four workers, else a random graph with four
// neighbours each. Throws Error for a directed graph.
Graph mixing_graph(const ReplicaGroup& replica_group);

// A round in which a worker took part, as this worker saw it.
struct MixRecord {
  uint32_t round = 0;
  uint32_t epoch = 0;         // the first round of its epoch, as far as the worker knew
  std::vector<uint8_t> used;  // by neighbour; 0: it was a backup worker
  MixRow row;
};

class NeighbourRounds final : public Strategy {
 public:
  // How often a worker took part. The fewer its rounds, the less its data weigh in the result.
  struct Participation {
    uint64_t taken = 0, missed = 0;
    uint32_t longest_gap = 0;  // missed in a row
  };

  explicit NeighbourRounds(ReplicaGroup& replica_group);

  void stepped(WorkerId worker, Instant now, Outbox& out) override;
  void rested(WorkerId worker, Instant now, Outbox& out) override;
  void on_message(const Envelope& message, Instant now, Outbox& out) override;
  bool settled(WorkerId worker) const override;
  float times(WorkerId worker) const override;
  std::string waits_for(WorkerId worker) const override;

  const Graph& graph() const { return graph_; }
  const Graph& tree() const { return tree_; }
  // REQUIRES below: the worker is on this node.
  const Participation& participation(WorkerId worker) const { return member(worker).part; }
  std::span<const float> values(WorkerId worker) const { return replica_group_.values(worker); }
  uint32_t round(WorkerId worker) const { return member(worker).round; }
  // The last rounds of the worker, oldest first.
  const std::deque<MixRecord>& recent(WorkerId worker) const { return member(worker).recent; }

 private:
  static constexpr size_t kRecent = 8;

  // No worker gets further ahead: an epoch needs every worker, and at most two have open rounds.
  uint32_t furthest() const { return 4 * replica_group_.size() + 64; }

  // What a neighbour has said about one round.
  struct Word {
    bool done = false, skips = false;
    Bytes mix;
  };
  struct Neighbour {
    WorkerId id;
    std::map<uint32_t, Word> words;  // about this round and later ones
    bool sent = false;               // this worker's replica, in this round
  };
  // All rounds before `closed` are closed. Invariant: closed <= round, except while the worker ends
  // a round in which it takes part, and until advance() runs.
  struct Member {
    WorkerId id;
    std::vector<Neighbour> near;
    std::unique_ptr<TreeRule> rule;  // nullptr under consensus
    std::unique_ptr<EndedRounds> ends;
    uint32_t round = 0;
    uint32_t closed = 0;
    uint32_t decided = 0;  // the round after the last that this worker closed
    uint32_t wanted = 0;   // at rest: all workers must end the rounds before this
    bool ready = false;    // takes part in this round
    uint32_t missed = 0;   // rounds since it last took part
    Participation part;
    std::deque<MixRecord> recent;
  };

  Member& member(WorkerId w) { return members_[w.value - replica_group_.local()[0].value]; }
  const Member& member(WorkerId w) const {
    return members_[w.value - replica_group_.local()[0].value];
  }

  bool can_be(const Member& m, const Neighbour& from, Kind kind, uint32_t round) const;
  void hear(Member& m, Neighbour& from, Kind kind, uint32_t round, const Bytes& tail, Outbox& out);
  void advance(Member& m, Outbox& out);
  bool becomes_ready(const Member& m) const;
  void get_ready(Member& m, Outbox& out);
  void ask_rule(Member& m, Outbox& out);
  void raise_closed(Member& m, uint32_t closed, WorkerId heard_from, Outbox& out);
  void skip_round(Member& m, Outbox& out);
  bool exchange(Member& m, Outbox& out);
  void mix_and_end(Member& m, Outbox& out);
  void mix(Member& m, const MixRecord& record);
  void next_round(Member& m);
  void tell(const Member& m, WorkerId to, Kind kind, uint32_t round, Outbox& out,
            uint32_t extra = 0);
  void send_notes(Member& m, Outbox& out);

  const bool backup_;
  Graph graph_, tree_;
  ReplicaGroupLinks links_;
  std::vector<Member> members_;  // of the local workers
  std::vector<float> change_;    // of a block of values, while mixing
};

}  // namespace hemiola
