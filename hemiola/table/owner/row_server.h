// Serves the rows that this node owns: it answers pulls, refreshes copies, and grants and recalls
// leases.
//
// A subscriber gets the rows that others have changed in *rounds*, each of which ends with the
// clock through which its copies are complete. A round is sent at each barrier and, if staleness is
// bounded, whenever another clock is complete. Any other round needs a *credit*, which the
// subscriber sends when one of its steps ends, so a slow node is not flooded.
//
// The holder of a lease may delay its changes even beyond the staleness bound. No read sees the
// delay, because the owner recalls the lease before anyone else reads the row. Other nodes' pushes
// are still applied here, and reach the holder in its next round.
#pragma once

#include <map>
#include <unordered_map>
#include <vector>

#include "hemiola/codec/row_packer.h"
#include "hemiola/table/cache/wanted_rows.h"
#include "hemiola/table/context.h"
#include "hemiola/table/node_table.h"
#include "hemiola/table/owner/directory.h"
#include "hemiola/table/recent_pulls.h"
#include "hemiola/table/records.h"

namespace hemiola::table {

class RowServer {
 public:
  // `applied` is PushApplier::applied(), and `pulls` is indexed by node.
  RowServer(Context& context, NodeTable& table, const WantedRows& wanted,
            const std::vector<uint64_t>& applied, std::vector<RecentPulls>& pulls);

  // on_pull() returns false for an invalid request, such as one for keys that are not owned here.
  bool on_pull(NodeId from, const PullHead& head, std::vector<Key> keys);
  void on_unsubscribe(NodeId from, std::span<const Key> keys);
  void on_released(NodeId from, std::span<const Key> keys);
  void on_credit(NodeId from);

  void note_change(const OwnedRow& row, NodeId author) {
    if (!row.has(OwnedRow::kInDirectory)) return;
    directory_.mark_stale(directory_.find(table_.store->key_of(row)), author);
    rounds_may_be_due_ = true;
  }
  // Recalls any leases on these rows for this node's workers. If there is a `call`, its `missing`
  // counts the leases that have not ended yet.
  void reclaim(std::span<const Key> keys, FetchCall* call);
  // This node no longer needs these rows, so a row's only subscriber may get a lease.
  void offer_leases(std::span<const Key> keys);

  // This node's rows now contain all updates of clocks below `complete`.
  void advance(Clock complete, bool at_barrier);
  // Sends the rounds that are due.
  void poll();

  // Whether another node has a subscription or a lease for this row.
  bool is_shared(Key key) const { return directory_.find(key) != Directory::kNoEntry; }
  size_t directory_entries() const { return directory_.size(); }

 private:
  struct Pull {
    NodeId from;
    PullHead head;
    std::shared_ptr<PulledKeys> asked;
  };
  // Somebody who waits for the end of a lease: another node, or a worker of this one.
  struct Waiter {
    NodeId node;
    CopyMode mode{};
    FetchCall* call = nullptr;  // the worker's request; null if another node waits
  };
  struct Subscriber {
    bool has_credit = false;
    Clock announced_clock;
  };
  // If `values` is null, the row does not exist yet and has its initial values.
  struct Outgoing {
    Key key;
    const float* values = nullptr;
  };

  void serve(const Pull& pull);
  // Under the placement "static": sends all rows of the pull in one section, without their keys.
  void serve_in_order(const Pull& pull);
  void serve_row(Directory::EntryId id, NodeId to, CopyMode mode);
  void recall(Directory::EntryId id);
  void offer_lease(Directory::EntryId id);
  void send_collected();
  void send_rows(NodeId to, CopyMode mode, std::span<const Outgoing> rows);
  // Returns the row's initial values, which are valid until the next call.
  const float* missing_row(Key key);
  bool is_round_due(NodeId node) const;
  void send_round(NodeId to);

  Context& context_;
  NodeTable& table_;
  const WantedRows& wanted_;
  const std::vector<uint64_t>& applied_;
  std::vector<RecentPulls>& pulls_;
  Directory directory_;
  Clock complete_;                 // see advance()
  Clock last_barrier_;             // the value of complete_ at the last barrier
  std::vector<Pull> early_pulls_;  // pulls that wait for a later clock than `complete_`
  std::unordered_map<Directory::EntryId, std::vector<Waiter>> waiters_;
  std::vector<Subscriber> subscribers_;  // by node
  bool rounds_may_be_due_ = false;

  // send_collected() sends the contents of the next three members, in this order.
  std::map<std::pair<NodeId, CopyMode>, std::vector<Outgoing>> answers_;  // the replies to pulls
  KeyLists grants_;
  KeyLists recalls_;

  RowPacker packer_;
  std::vector<Outgoing> outgoing_;  // scratch space
  std::vector<float> initial_;      // holds the result of missing_row()
};

}  // namespace hemiola::table
