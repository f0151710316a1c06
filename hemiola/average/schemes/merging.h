// local: the workers of a node share one model, and in rounds the nodes merge what they have
// changed. The first node that has done its share of the examples begins a round, and the others
// join after the steps that they are in. So nobody waits for a slow node.
//
// Rows travel by frequency. The busiest are in each round, others in each second, fourth, ... one,
// and all in the round that ends a pass. All nodes know these lists, so no keys travel.
//
// AdaGrad's steps shrink with the root of the time, and the time between rounds grows with it: half
// of the first pass's rounds are in its first quarter, and the second pass has 0.4 times as many.
//
// The rows of a round are cut into pieces, which are dealt to the nodes in turn. Each node sends
// its changes of a piece there, as bf16, and gets back one change (merge_rule.h). It adds that to
// ReplicaSet::mean(), which so has the same bits everywhere, and goes on from there.
//
// When all scores of a linear model are too high, each node lowers them by small changes of many
// rows. Added up, these would overshoot more in each round. So the bias takes back what a merge
// does to the mean score.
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
  // REQUIRES: when workers start, the replica equals ReplicaSet::mean().
  explicit Merging(ReplicaGroup& replica_group);

  void stepped(WorkerId worker, Instant now, Outbox& out) override;
  void rested(WorkerId, Instant, Outbox& out) override { try_round(out); }
  bool merge_all(Outbox& out) override;
  bool has_merged() const override { return open_ == 0; }
  void on_message(const Envelope& message, Instant now, Outbox& out) override;
  bool all_settled() const override { return open_ == 0 && !wanted(); }
  std::string waits_for(WorkerId worker) const override;
  // The next view begins with the mean of the nodes' models.
  void settle() override { replica_group_.replica(replica_group_.local()[0]).take_in(); }

 private:
  // A round is named by its number in the pass, times kLists, plus the number of its list.
  static constexpr uint32_t kLists = 32;
  static constexpr uint32_t kLast = 0;  // the round that ends a pass

  // The rows of a round.
  struct List {
    std::vector<std::optional<std::vector<uint32_t>>> keys;  // by table; nullopt: all
    uint32_t pieces = 0;
    float times = 0;  // that its rows wish at least
    float since = 0;  // 0 .. 1: the part of a pass from their last round to the next round
  };
  // Rows of one table that are in a piece, few enough for the cache.
  struct Slice {
    TableId table;
    const uint32_t* keys;  // nullptr: the rows from `first` on
    size_t first, rows, width;
    size_t at;  // where they are in a message

    size_t key(size_t k) const { return keys ? keys[k] : first + k; }
    size_t floats() const { return rows * width; }
  };

  List list_of(float times) const;
  const List& list(uint32_t round) const;
  std::vector<Slice> slices(const PieceHead& head) const;
  size_t bytes_of(const PieceHead& head) const;
  BasedRows rows_of(const Slice& slice) const;  // in the replica and in the mean

  bool wanted() const { return parts_.contains({round_, replica_group_.place().self.value}); }
  void plan_round();
  void go_on(WorkerId worker, Outbox& out);
  void try_round(Outbox& out);
  void begin_round(Outbox& out);
  template <class F>
  Bytes message_of(const PieceHead& head, F&& write_slice);
  void send_part(uint32_t piece, Outbox& out);
  std::span<const float> curvature_of(const Slice& slice);
  const float* merge(const Slice& slice, const std::map<NodeId, Bytes>& parts,
                     double& for_intercept);
  void take_part(NodeId from, const PieceHead& head, Bytes body, Outbox& out);
  void take_total(const PieceHead& head, const Bytes& body, Outbox& out);

  MergeRule rule_;
  std::vector<List> lists_;  // of each round, each second, each fourth, ..., all rows
  List last_;                // all nodes know when it begins, so one of them merges a small model
  uint32_t round_ = kLast;   // the one that is under way, or the next
  uint32_t open_ = 0;        // its pieces that are not merged yet
  uint64_t done_ = 0;        // examples of this node since the last round
  uint64_t share_ = 0;       // after so many it begins the next
  uint32_t passes_ = 0;      // that have ended under this membership
  double in_pass_ = 0;       // 0 .. 1: when the round is expected
  std::vector<WorkerId> due_;
  // By round and piece, then by node.
  std::map<std::pair<uint32_t, uint32_t>, std::map<NodeId, Bytes>> parts_;
  std::vector<double> for_intercept_;  // by piece, so that all nodes add them in the same order
  std::vector<float> before_, changes_, example_, curvature_;  // of a slice
};

}  // namespace hemiola
