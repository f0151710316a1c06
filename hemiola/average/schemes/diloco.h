// diloco(H), for slow links and machines of unequal speed (Douillard et al.: DiLoCo, 2023).
//
// Every node stores the same *shared model*. In a round each worker sends its *change*, its replica
// minus the shared model, and the weighted mean of the changes drives one step of Nesterov momentum
// on the shared model. There are three additions to the paper:
//
// - A round opens when the fastest worker has taken H steps. The others contribute when their
//   current step ends, weighted by their examples. The round waits for min(5/H, 3/4) of the
//   interval between the last two openings. A later worker keeps its change for the next round.
// - Workers continue during a round, and apply the means that have arrived when a step ends (as in
//   Streaming DiLoCo, 2025). They wait only if the next round is due before this one is complete.
// - Changes are compressed, by default to 4 bits per value.
//
// When the mean of a chunk has arrived, a worker computes
//
//   replica += update of the shared model - decode(the change that this worker has sent)
//
// This keeps the steps made since it contributed, and gives error feedback without a buffer.
//
// If the model is kept elsewhere (replicas/model_link.h), nothing waits for any of this work. A
// chunk of the rows is encoded when it is its turn to be sent, and then receives the right side of
// that assignment as an update.
//
// The chunks are the pieces of replicas/machine_map.h. Where a machine has several nodes and
// another machine owns the chunk, their changes are *combined*: they go uncompressed to the
// delegate, which compresses their mean once. It then tells each worker in a Kind::chunk_taken how
// much of its change has thereby been sent. The error of the compression thus stays in the
// replicas here too, where it outlives the delegate and the generation.
//
// Invariants:
// - After the same rounds, the shared model and the momentum have the same bits on all nodes.
// - The momentum is applied once in a round, however many workers contribute.
// - A worker loses progress only if a round goes ahead without it before it has applied the result
//   of the previous one. Its replica is then reset to the shared model.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "hemiola/average/replicas/machine_map.h"
#include "hemiola/average/replicas/messages.h"
#include "hemiola/average/replicas/strategy.h"

namespace hemiola {

class Diloco final : public Strategy {
 public:
  explicit Diloco(ReplicaGroup& replica_group);

  bool needs_values(WorkerId worker) const override;
  void stepped(WorkerId worker, Instant now, Outbox& out) override;
  void became_idle(WorkerId worker, Instant now, Outbox& out) override;
  void rows_changed_hands(WorkerId worker) override;
  bool has_changed_idle_values(WorkerId worker) override {
    return std::exchange(member(worker).has_changed_values, false);
  }
  void on_message(const Envelope& message, Instant now, Outbox& out) override;
  // The time that a round waits for slow workers is over. `tag` identifies the round.
  void on_timer(uint64_t tag, Instant now, Outbox& out) override;
  void continue_from_mean() override;
  bool exchanges_complete(WorkerId) const override { return !is_open_; }
  bool all_exchanges_complete() const override { return !is_open_; }
  bool needs_idle_from_each_node() const override { return false; }
  std::string waits_for(WorkerId) const override { return "the chunks of the last round"; }
  void state(StateFields& fields) override;

  std::span<const float> shared_model() const { return shared_; }
  uint32_t rounds() const { return round_; }  // that are complete on this node

 private:
  struct Member {
    WorkerId id;
    uint64_t steps = 0;            // since its last contribution
    uint64_t examples = 0;         // that have gone into its current change
    bool has_contributed = false;  // to the open round
    double weight = 0;             // of that contribution
    // Its rows have been copied from its model since the latest round opened.
    bool has_filled_rows = false;
    bool has_changed_values = false;  // since it was last released
    // By chunk: the part that the worker last contributed, kept until it applies the mean. A
    // combined part is replaced by its chunk_taken.
    std::vector<Bytes> parts;
    std::vector<uint32_t> next_part;  // by owner: the first chunk that has not been sent
    std::vector<uint32_t> unapplied;  // chunks whose mean has arrived
    bool is_outdated = false;         // it has missed a round's result and must be reset
  };
  // The parts that have arrived of a chunk that this node gathers, by worker. A combined part bears
  // the number of its delegate's first worker.
  using Gathered = std::map<uint32_t, Bytes>;

  Member& member(WorkerId w) { return members_[w.value - members_[0].id.value]; }
  uint32_t nodes() const { return replica_group_.place().nodes; }
  NodeId self() const { return replica_group_.place().self; }
  bool is_combined(NodeId node, uint32_t chunk) const {
    return machines_.gatherer(node, chunk) != machines_.owner(chunk);
  }
  std::span<float> chunk_of(std::span<float> vector, uint32_t chunk) const {
    return replica_group_.chunking().chunk_of(vector, chunk);
  }
  bool has_sent(const Member& m, uint32_t chunk) const {
    return m.has_contributed && chunk < m.next_part[machines_.owner(chunk).value];
  }
  bool is_due(const Member& m) const { return m.steps >= replica_group_.options().rule.every; }

  // For the workers that are not computing: applies the means that have arrived, opens a round if
  // one is due, contributes to it, and lets the workers continue if they may.
  void advance(Instant now, Outbox& out);
  void announce_round(uint32_t round, Outbox& out) const;
  void open_round(Instant now, Outbox& out);
  // A worker that misses the round has the weight 0: its parts are empty and its replica untouched.
  void contribute(Member& m, double weight, Outbox& out);
  void send_next_part(Member& m, NodeId owner, Outbox& out);
  Bytes encode_part(const Member& m, uint32_t chunk);
  void encode_unsent_parts(Member& m);
  void apply_means(Member& m);
  void offer_updates(Member& m);
  // Returns what the chunk's mean adds to the worker's replica, in scratch_.
  std::span<const float> take_update(Member& m, uint32_t chunk);

  bool expects_part(const ChunkHead& head, const Envelope& message);
  size_t parts_to_gather(uint32_t chunk) const;
  void on_part(const ChunkHead& head, const Envelope& message, Outbox& out);
  void combine(uint32_t chunk, const Gathered& gathered, Outbox& out);
  void on_taken(const ChunkHead& head, const Envelope& message);
  void send_mean(uint32_t chunk, const Gathered& gathered, Outbox& out);
  void on_mean(const ChunkHead& head, const Envelope& message, Outbox& out);

  Bytes encode(const ChunkHead& head, std::span<const float> values);
  void add_decoded(const Bytes& message, float factor, std::span<float> sum) const;
  // Returns the update of the shared model. REQUIRES: the momentum includes the chunk's mean.
  std::span<float> outer_step(uint32_t chunk);
  void residual_state(StateFields& fields);

  const std::unique_ptr<const Codec> codec_;
  const MachineMap machines_;
  const MachineMap::Pieces owned_;  // by this node
  const uint32_t chunks_;
  std::vector<float> shared_;
  const std::span<float> momentum_;
  // For each chunk that this node owns, in order: what compression has left out of its mean.
  std::vector<float> residual_;
  std::vector<float> scratch_;  // for one chunk
  std::vector<Member> members_;
  size_t parts_from_other_machines_ = 0;  // for each chunk that this node owns

  uint32_t round_ = 0;         // the round in progress, or else the next one
  uint32_t begun_rounds_ = 0;  // by any node, as far as this one knows
  bool is_open_ = false;
  // When this node last opened a round; before the first round, when advance() was first called.
  std::optional<Instant> last_opened_;
  std::map<std::pair<uint32_t, uint32_t>, Gathered> gathered_;  // by round and chunk
  std::vector<Bytes> means_;    // by chunk: the latest chunk_mean, for the workers to apply
  std::vector<bool> has_mean_;  // by chunk, in the open round
  uint32_t missing_means_ = 0;
};

}  // namespace hemiola
