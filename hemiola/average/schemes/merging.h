// The synchronisation scheme `merge`, a variant of local SGD: the workers (threads) of a node share
// one copy of the model, and the nodes periodically combine the changes that they have made to it.
// It suits large sparse models, whose rows of parameters are used at very different rates.
//
// Each such exchange is a *round*. All nodes have the same *quota*, a number of examples to process
// between two rounds. The first node that reaches it begins the next round, and the others join as
// soon as their current steps end. Nobody therefore waits for a slow node to fill its quota.
//
// The model supplies a MergePlan, which says how many times each row should be merged in a *pass*
// over the data, that is, in an epoch (MergePlan::times). The most frequently used rows take part
// in every round, and others only in every second round, every fourth, and so on. All rows take
// part in the round that ends a pass. Every node derives the same lists of rows from the MergePlan,
// so messages contain no keys (row numbers).
//
// The rows of a round are cut into chunks, which are assigned to the nodes in turn. Each node sends
// its changes of a chunk, as bfloat16, to the chunk's node and gets one combined change back, which
// lies between the sum and the mean of all nodes' changes (merge_rule.h). It adds that change to
// the *mean*, which is its copy of the model as of the last round (ReplicaSet::mean()), and
// continues training from the result. The mean thus stays bitwise equal on all nodes.
//
// AdaGrad's step sizes shrink with the square root of time, so for a model that is trained with
// AdaGrad and supplies MergePlan::times, the interval between rounds grows with the square root of
// time, up to a limit: half of the first pass's rounds fall in its first quarter, and the second
// pass has 0.4 times as many rounds.
//
// If all predictions are too high, each node lowers them through small changes to many rows, and
// the sum of these changes would overshoot more in every round. A linear model prevents this by
// supplying the mean of its inputs (MergePlan::mean_example). Each round then adjusts the
// *intercept*, the bias term in the model's first table (matrix of parameters). As a result, the
// average prediction moves by the mean, and not the sum, of the amounts by which the nodes have
// moved it. Each node is weighted by its number of examples.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/average/replicas/messages.h"
#include "hemiola/average/replicas/strategy.h"
#include "hemiola/average/schemes/merge_rule.h"
#include "hemiola/codec/kernels.h"

namespace hemiola {

class Merging final : public Strategy {
 public:
  // `replica_group` gives access to this node's workers and their model. The overridden methods are
  // described in replicas/strategy.h. They send messages by adding them to `out`. REQUIRES: when
  // workers start, the node's model (its replica) equals ReplicaSet::mean().
  explicit Merging(ReplicaGroup& replica_group);

  // Returns false, so that a worker's changes are not copied out of the replica after each step.
  // The other workers of the node may still be computing in that replica.
  bool needs_values(WorkerId) const override { return false; }
  // The worker has finished a step, and is blocked until this class lets it continue.
  void stepped(WorkerId worker, Instant now, Outbox& out) override;
  // The worker has run out of data in this pass, which makes it *idle*.
  void became_idle(WorkerId, Instant, Outbox& out) override { try_round(out); }
  // Begins the round that ends the pass, and returns true. has_merged() says when that round is
  // complete.
  bool merge_all(Outbox& out) override;
  bool has_merged() const override { return open_chunks_ == 0; }
  void on_message(const Envelope& message, Instant now, Outbox& out) override;
  bool all_exchanges_complete() const override { return open_chunks_ == 0 && !begun_by_others(); }
  // Returns false: it is enough that a node tells node 0 when its workers are idle. It need not
  // tell every other node.
  bool needs_idle_from_each_node() const override { return false; }
  // Whom the worker waits for, as a text such as "node 3".
  std::string waits_for(WorkerId worker) const override;
  // Called before the set of nodes changes. Training then continues from the average of the nodes'
  // models, so this transfers the node's unmerged changes to Replica::values(), the vector that is
  // averaged. local() lists the node's workers, which all have the same replica.
  void prepare_handover() override {
    replica_group_.replica(replica_group_.local()[0]).collect_changes();
  }

 private:
  // The id of a round is its number within the pass times kLists, plus the index in lists_ of the
  // rows that it merges.
  static constexpr uint32_t kLists = 32;
  static constexpr uint32_t kFinalRound = 0;  // the id of the round that ends a pass

  // The rows of a round.
  struct List {
    std::vector<std::optional<std::vector<uint32_t>>> keys;  // by table; nullopt: all
    uint32_t chunks = 0;  // the number of chunks into which the rows are cut
    float times = 0;      // holds the rows whose MergePlan::times is at least this
    // The fraction of a pass between the last merge of its rows and the next round.
    float since = 0;
  };
  // Some rows of one table within a chunk, few enough to fit in the processor's cache.
  struct Slice {
    TableId table;
    const uint32_t* keys;       // if null, the rows are consecutive and begin at `first`
    size_t first, rows, width;  // `rows` is their number, and `width` the floats in each
    size_t at;                  // their offset in a message, in bytes

    size_t key(size_t k) const { return keys ? keys[k] : first + k; }
    size_t floats() const { return rows * width; }
  };

  // The rows whose MergePlan::times is at least `times`.
  List list_of(float times) const;
  const List& list(uint32_t round) const;
  // A ChunkHead is the header of a message, and identifies a round and one of its chunks.
  std::vector<Slice> slices(const ChunkHead& head) const;
  size_t bytes_of(const ChunkHead& head) const;
  BasedRows rows_of(const Slice& slice) const;  // the slice's rows in the replica and in the mean

  // Whether another node has begun the round. Its changes to the first chunk that is assigned to
  // this node have then arrived.
  bool begun_by_others() const {
    return parts_.contains({round_, replica_group_.place().self.value});
  }
  // Chooses the rows and the quota of the next round.
  void plan_round();
  // Lets the worker continue with its next step.
  void release(WorkerId worker, Outbox& out);
  // Begins a round if none is under way, a worker or another node is waiting for one, and each
  // worker of this node is either waiting for it or idle.
  void try_round(Outbox& out);
  void begin_round(Outbox& out);
  // Builds the message for a chunk, and calls `write_slice` to fill in each slice.
  template <class F>
  Bytes message_of(const ChunkHead& head, F&& write_slice);
  // Sends a *part*, which is this node's changes to one chunk, to the chunk's node.
  void send_part(uint32_t chunk, Outbox& out);
  // For each row, the second derivative of a whole pass's loss with respect to the row's parameter
  // (MergePlan::curvature), times the fraction of a pass since the row's last merge. rule_ uses it
  // to scale the sum of the changes.
  std::span<const float> curvature_of(const Slice& slice);
  // Combines the nodes' changes to one slice, and returns the result, which is valid until the next
  // call. Adds the slice's contribution to the correction of the intercept to
  // `intercept_correction`.
  const float* merge(const Slice& slice, const std::map<NodeId, Bytes>& parts,
                     double& intercept_correction);
  // These receive one node's changes to a chunk, and the combined change of a chunk.
  void take_part(NodeId from, const ChunkHead& head, Bytes body, Outbox& out);
  void take_mean(const ChunkHead& head, const Bytes& body, Outbox& out);

  MergeRule rule_;  // combines the nodes' changes to the same rows into one
  // The rows to merge in every round, in every second, in every fourth, and so on. The last list
  // has all rows.
  std::vector<List> lists_;
  // The list of round kFinalRound. Other rounds need a chunk for each node, because a node learns
  // that a round has begun when changes to its chunk arrive. Every node begins round kFinalRound by
  // itself, so a small model can be a single chunk, which one node merges.
  List final_list_;
  uint32_t round_ = kFinalRound;       // the one that is under way, or the next
  uint32_t open_chunks_ = 0;           // how many of its chunks are not merged yet
  uint64_t examples_since_round_ = 0;  // on this node
  uint64_t quota_ = 0;                 // examples after which this node begins a round
  uint32_t passes_ = 0;                // completed since this object was created
  double pass_fraction_ = 0;           // when the round is expected, as a fraction of the pass
  // The workers that have ended a step and wait for the round.
  std::vector<WorkerId> waiting_workers_;
  // The changes received, by round and chunk, and then by node.
  std::map<std::pair<uint32_t, uint32_t>, std::map<NodeId, Bytes>> parts_;
  // Corrections of the intercept, by chunk so that all nodes add them in the same order.
  std::vector<double> intercept_corrections_;
  // Scratch space for one slice: its rows in the mean, one node's changes to them, their elements
  // of MergePlan::mean_example, and the result of curvature_of().
  std::vector<float> before_, changes_, example_, curvature_;
};

}  // namespace hemiola
