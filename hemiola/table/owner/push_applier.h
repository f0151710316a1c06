// Applies all nodes' pushes to the rows that this node owns, and acknowledges them as received and
// as safe.
//
// A sender's pushes arrive in the order of their numbers. After a membership change it resends
// those that were not safe, and each partition skips those that it contains
// (CopyState::watermarks).
//
// A strict table holds pushes back until all workers have finished their clock, and then applies
// them in the order of the workers' ids, so that sums are rounded in the same way in every run.
#pragma once

#include <functional>
#include <vector>

#include "hemiola/table/context.h"
#include "hemiola/table/node_table.h"
#include "hemiola/table/recent_pulls.h"

namespace hemiola::table {

class PushApplier {
 public:
  using OnChange = std::function<void(std::span<const OwnedRow> rows, NodeId author)>;

  // `pulls` has an element for each sender, including leaving nodes.
  PushApplier(Context& context, NodeTable& table, std::vector<RecentPulls>& pulls,
              OnChange on_change);

  // Returns false if the push is malformed.
  bool on_push(NodeId from, const Bytes& body);
  // Call this when node `from` has resent all of its pushes up to `number` that were not safe.
  void on_resent(NodeId from, uint64_t number);
  // Applies the held-back pushes of the clocks below `complete`.
  void advance(Clock complete);

  // By node, the number of its last push that the rows contain.
  const std::vector<uint64_t>& applied() const { return applied_; }
  // Call this when the pushes of each node n up to the number safe[n] have become safe.
  void set_safe(const std::vector<uint64_t>& safe);
  // Sends the acknowledgements that a sender may be waiting for, or that can be piggybacked.
  void poll();

 private:
  struct Push {
    NodeId from;
    PushHead head;
    std::shared_ptr<PulledKeys> target;
    Bytes updates;
  };
  struct Sender {
    PushStatus status;
    size_t unreported_bytes = 0;  // received since the last ack that said all pushes are safe
    bool ack_is_pending = false;
    bool is_urgent = false;  // the sender may be waiting for that acknowledgement
  };

  std::optional<Push> parse(NodeId from, const Bytes& body);
  // Returns false if the push has a row of a partition that is not owned here.
  bool apply(const Push& push);
  // Creates the missing rows. Those that are not admitted yet, or contain the push, are null.
  std::span<const OwnedRow> find_rows(const Push& push);
  // Whether the row's partition has already applied this push.
  bool contains(const OwnedRow& row, const Push& push) const;
  void schedule_ack(NodeId sender, bool urgent);

  Context& context_;
  NodeTable& table_;
  std::vector<RecentPulls>& pulls_;
  const OnChange on_change_;
  std::vector<uint64_t> applied_;
  std::vector<Sender> senders_;
  std::vector<NodeId> pending_acks_;
  std::vector<Push> held_back_;
  std::vector<float> decoded_;  // scratch space
};

}  // namespace hemiola::table
