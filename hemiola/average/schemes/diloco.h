// The synchronisation method diloco(H), for slow links and machines of unequal speed. Workers take
// about H steps on their own, and an outer optimiser then applies their mean progress to the model.
//
// Every node stores an identical copy of the *shared model*, which changes only once per *round*,
// an exchange between all workers. Each of a node's workers trains a further copy, its replica. In
// a round it sends its *change*, which is its replica minus the shared model. The weighted mean of
// the changes is the direction of one step of Nesterov momentum on the shared model (Douillard et
// al.: DiLoCo, 2023). The values travel in pieces called *chunks*, and the mean of each chunk is
// computed by one node, its *owner*. Three additions adapt the method to real machines:
//
// - A slow worker need not take H steps. A round opens when the fastest worker has taken H steps.
//   Each other worker contributes when its current step ends, however few steps it has taken, and
//   its change is weighted by the number of examples that it was trained on. The round waits for
//   about five steps of the fastest worker, namely for min(5/H, 3/4) times the interval between the
//   last two openings. A worker that is later leaves its change for the next round.
// - Communication overlaps with training. The workers continue while the chunks of a round travel,
//   and apply the means that have arrived whenever a step ends (as in Streaming DiLoCo, 2025). A
//   worker waits only if the next round is due before the last one is complete.
// - Changes are compressed, by default to 4 bits per value.
//
// When the mean of a chunk has arrived, a worker computes
//
//   replica += update of the shared model - decode(the change that this worker has sent)
//
// Its replica thus keeps the steps that it has made since it contributed, and also the error of the
// compression, which becomes a part of its next change. Workers therefore have error feedback
// without a separate buffer for the error. A node stores the shared model, the momentum, the
// compressed chunks of a round, and the error of compressing the means that it computes.
//
// A round has three kinds of message. `begin_round` goes from the node that opens the round through
// node 0 to all others. `chunk_part` carries a *part*, which is one chunk of one worker's change,
// to the chunk's owner. `chunk_mean` carries the compressed mean from the owner to all nodes.
//
// Invariants:
// - After the same rounds, the shared model and the momentum have the same bits on all nodes.
// - The momentum is applied once in a round, however many workers contribute.
// - A worker loses progress only if a round goes ahead without it before it has applied the result
//   of the previous round, because of a very long step. Its replica is then reset to the shared
//   model.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/average/replicas/messages.h"
#include "hemiola/average/replicas/strategy.h"

namespace hemiola {

// A Strategy decides for the workers of one node when they average and when they may continue. Its
// methods append the messages that are to be sent to `out`.
class Diloco final : public Strategy {
 public:
  // `replica_group` gives access to this node's workers and their replicas. The base class keeps it
  // as replica_group_.
  explicit Diloco(ReplicaGroup& replica_group);

  // Whether the next stepped() will read or change the worker's replica.
  bool needs_values(WorkerId worker) const override;
  // The worker has finished a step, and is blocked until this class lets it continue.
  void stepped(WorkerId worker, Instant now, Outbox& out) override;
  // The worker has run out of data in this epoch (is *idle*). It still takes part in rounds.
  void became_idle(WorkerId worker, Instant now, Outbox& out) override;
  void on_message(const Envelope& message, Instant now, Outbox& out) override;
  // The time that a round waits for slow workers is over. `tag` identifies the round.
  void on_timer(uint64_t tag, Instant now, Outbox& out) override;
  // The caller has replaced all replicas by their exact mean, which becomes the shared model.
  void continue_from_mean() override;
  // These two say that no round is in progress.
  bool exchanges_complete(WorkerId) const override { return !is_open_; }
  bool all_exchanges_complete() const override { return !is_open_; }
  // A node announces when all its workers are idle. Returning false lets node 0 collect these
  // announcements, so that they need not go from each node to every other.
  bool needs_idle_from_each_node() const override { return false; }
  // What a blocked worker waits for, as part of a message to the user.
  std::string waits_for(WorkerId) const override { return "the chunks of the last round"; }
  // Lists the variables that a checkpoint saves and restores.
  void state(StateFields& fields) override;

  std::span<const float> shared_model() const { return shared_; }
  uint32_t rounds() const { return round_; }  // that are complete on this node

 private:
  // A worker of this node.
  struct Member {
    WorkerId id;
    uint64_t steps = 0;            // since its last contribution
    uint64_t examples = 0;         // that have gone into its current change
    bool has_contributed = false;  // to the open round
    // By chunk: the part that the worker last contributed, kept until it applies the mean.
    std::vector<Bytes> parts;
    std::vector<uint32_t> next_part;  // by owner: the first chunk that has not been sent
    std::vector<uint32_t> unapplied;  // chunks whose mean has arrived
    bool is_outdated = false;         // it has missed a round's result and must be reset
  };
  // The parts that have arrived of a chunk that this node owns.
  struct Gathered {
    std::vector<Bytes> by_worker;
    uint32_t count = 0;
  };

  Member& member(WorkerId w) { return members_[w.value - members_[0].id.value]; }
  uint32_t nodes() const { return replica_group_.place().nodes; }
  NodeId owner_of(uint32_t chunk) const { return NodeId{chunk % nodes()}; }
  std::span<float> chunk_of(std::span<float> vector, uint32_t chunk) const {
    return replica_group_.chunking().chunk_of(vector, chunk);
  }
  bool is_blocked(const Member& m) const {
    return replica_group_.waits(m.id) || replica_group_.is_idle(m.id);
  }
  // Whether the worker has taken H (`rule.every`) steps since its last contribution.
  bool is_due(const Member& m) const { return m.steps >= replica_group_.options().rule.every; }

  // For the workers that are not computing: applies the means that have arrived, opens a round if
  // one is due, contributes to it, and lets the workers continue if they may.
  void advance(Instant now, Outbox& out);
  void announce_round(uint32_t round, Outbox& out) const;
  void open_round(Instant now, Outbox& out);
  // Compresses the worker's change and begins to send it. `weight` is its weight in the mean. A
  // worker that misses the round has the weight 0. Its parts are empty, and its replica is not
  // touched.
  void contribute(Member& m, double weight, Outbox& out);
  void send_next_part(Member& m, NodeId owner, Outbox& out);
  void apply_means(Member& m);

  void on_part(const ChunkHead& head, const Envelope& message, Outbox& out);
  void send_mean(uint32_t chunk, const Gathered& gathered, Outbox& out);
  void on_mean(const ChunkHead& head, const Envelope& message, Outbox& out);

  // Makes a message of the compressed values. `head` names their round, chunk, worker and weight.
  Bytes encode(const ChunkHead& head, std::span<const float> values);
  // Adds `factor` times the values of a message to `sum`.
  void add_decoded(const Bytes& message, float factor, std::span<float> sum) const;
  // The outer optimiser's update of a chunk of the shared model. REQUIRES: the momentum includes
  // the chunk's mean.
  std::span<const float> outer_step(uint32_t chunk);

  const std::unique_ptr<const Codec> codec_;  // does the compression
  const uint32_t chunks_;
  std::vector<float> shared_;
  const std::span<float> momentum_;
  // For each chunk that this node owns, in order: what compression has left out of its mean.
  std::vector<float> residual_;
  std::vector<float> scratch_;  // for one chunk
  std::vector<Member> members_;

  uint32_t round_ = 0;         // the round in progress, or else the next one
  uint32_t begun_rounds_ = 0;  // by any node, as far as this one knows
  bool is_open_ = false;       // a round is in progress on this node
  // When this node last opened a round; before the first round, when advance() was first called.
  std::optional<Instant> last_opened_;
  std::map<std::pair<uint32_t, uint32_t>, Gathered> gathered_;  // by round and chunk
  std::vector<Bytes> means_;    // by chunk: the latest chunk_mean, for the workers to apply
  std::vector<bool> has_mean_;  // by chunk, in the open round
  uint32_t missing_means_ = 0;  // the chunks of the open round whose mean has not arrived
};

}  // namespace hemiola
