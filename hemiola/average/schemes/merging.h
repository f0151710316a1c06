// merge: local SGD for large sparse models, whose rows are used at very different rates. The
// workers of a node share one replica. The first node to process its *quota* of examples begins a
// round, and the others join when their current steps end.
//
// Frequent rows take part in every round, others in every second, every fourth, and so on
// (MergePlan::times), and all in the round that ends a pass. Every node derives the same lists of
// rows, so messages contain no keys.
//
// Each node sends its changes of a chunk, as bfloat16, to the chunk's owner and gets the combined
// change back (merge_rule.h). It adds that to ReplicaSet::mean(), which stays bitwise equal on all
// nodes, and continues from there. A node's share in a row is that of the examples since the row
// was last merged, because a node that has been idle since the last round still brings its earlier
// changes of rarer rows.
//
// AdaGrad's steps shrink with the square root of time, so with AdaGrad and MergePlan::times the
// interval between rounds grows likewise, up to a limit.
//
// If all predictions are too high, each node lowers them through small changes to many rows, whose
// sum would overshoot more in every round. Given a linear model's MergePlan::mean_example, each
// round therefore takes back the excess, so that the mean prediction moves by the weighted mean of
// the nodes' moves rather than by their sum. It takes it back from all of the round's rows, in the
// proportions of the optimiser's own steps. In the optimiser's metric that is an orthogonal
// projection, which cannot lengthen the sum's deviation from the mean of the changes. A correction
// in any other direction can: if the intercept alone made up for weights that mostly occur in long
// examples, it would add an error to the short ones, and so a larger excess to the next round.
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
  // REQUIRES: when workers start, the node's replica equals ReplicaSet::mean().
  explicit Merging(ReplicaGroup& replica_group);

  // The other workers of the node may still be computing in the replica.
  bool needs_values(WorkerId) const override { return false; }
  void stepped(WorkerId worker, Instant now, Outbox& out) override;
  void became_idle(WorkerId, Instant, Outbox& out) override { try_round(out); }
  bool merge_all(Outbox& out) override;
  bool has_merged() const override { return open_chunks_ == 0; }
  void on_message(const Envelope& message, Instant now, Outbox& out) override;
  bool all_exchanges_complete() const override { return open_chunks_ == 0 && !begun_by_others(); }
  bool needs_idle_from_each_node() const override { return false; }
  std::string waits_for(WorkerId worker) const override;
  // Transfers the unmerged changes to the values, which the next generation averages.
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
    uint32_t chunks = 0;
    float times = 0;  // holds the rows whose MergePlan::times is at least this
    // The fraction of a pass between the last merge of its rows and the next round.
    float since = 0;
    uint64_t earlier_examples = 0;  // on this node, between that merge and the last round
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
  // A node's changes of a chunk.
  struct Part {
    Bytes body;
    std::vector<float> shares;  // of each list. Until all parts are there, numbers of examples.
  };
  // A value of a slice that contributes to the mean prediction.
  struct MeanTerm {
    uint32_t at, list;
    float x;
  };

  List list_of(float times) const;
  const List& list(uint32_t round) const;
  std::vector<Slice> slices(const ChunkHead& head) const;
  size_t end_of_rows(const ChunkHead& head) const;  // in a message, in bytes
  size_t bytes_of(Kind kind, const ChunkHead& head) const;
  BasedRows rows_of(const Slice& slice) const;  // the slice's rows in the replica and in the mean

  // If another node has begun the round, its changes to this node's first chunk have arrived.
  bool begun_by_others() const {
    return parts_.contains({round_, replica_group_.place().self.value});
  }
  // Chooses the rows and the quota of the next round.
  void plan_round();
  void release(WorkerId worker, Outbox& out);
  void try_round(Outbox& out);
  void begin_round(Outbox& out);
  template <class F>
  MutableBytes message_of(Kind kind, const ChunkHead& head, F&& write_slice);
  void send_part(uint32_t chunk, Outbox& out);
  uint32_t first_list_of(TableId table, size_t key) const;
  void look_up_plan(const Slice& slice);
  // The result is valid until the next call.
  const float* merge(const Slice& slice, const std::map<NodeId, Part>& parts,
                     double& prediction_correction);
  void take_part(NodeId from, const ChunkHead& head, Bytes body, Outbox& out);
  void shift_mean_prediction(double shift);
  void take_mean(const ChunkHead& head, const Bytes& body, Outbox& out);

  MergeRule rule_;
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
  std::vector<WorkerId> waiting_workers_;
  // The changes received, by round and chunk, and then by node.
  std::map<std::pair<uint32_t, uint32_t>, std::map<NodeId, Part>> parts_;
  // Corrections of the mean prediction, by chunk so that all nodes add them in the same order.
  std::vector<double> prediction_corrections_;
  // Scratch space for one slice.
  std::vector<float> before_, changes_, curvature_;
  std::vector<uint32_t> first_lists_;
  std::vector<MeanTerm> mean_terms_;
};

}  // namespace hemiola
