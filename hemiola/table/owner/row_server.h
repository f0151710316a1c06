// Serves the parameter rows that this node owns: answers pulls (read requests), keeps subscribed
// copies fresh, and grants and recalls leases.
//
// A pull waits until the rows contain all updates of the clocks (training steps) that it needs.
// A *subscriber* is a node that has asked for its copies to be kept fresh. It gets the rows that
// others have changed in batches called *rounds*. A round ends with a clock: the subscriber's
// copies now contain all updates from before it. Under a staleness bound a round is sent whenever
// that clock advances. In addition a subscriber gives a *credit* for one round when one of its
// steps ends, so a slow node is not flooded, and a row that changes often is sent once in each
// round.
//
// A *lease* lets one other node update its own copy of a row and delay sending the changes, even
// beyond the staleness bound. Nobody can notice that, because the owner recalls the lease before
// anyone else reads the row. Other nodes' pushes (updates) are still applied here and reach the
// holder as a refresh.
#pragma once

#include <map>
#include <unordered_map>
#include <vector>

#include "hemiola/codec/row_packer.h"
#include "hemiola/table/cache/wanted_rows.h"
#include "hemiola/table/context.h"
#include "hemiola/table/node_table.h"
#include "hemiola/table/owner/directory.h"
#include "hemiola/table/records.h"
#include "hemiola/table/store/row_finder.h"

namespace hemiola::table {

class RowServer {
 public:
  // `applied[n]` is the number of the last push of node n that the rows contain. `finders[n]` looks
  // up the rows for that node's keys.
  RowServer(Context& context, NodeTable& table, const WantedRows& wanted,
            const std::vector<uint64_t>& applied, std::vector<RowFinder>& finders);

  // These handle the messages of other nodes (messages.h). on_pull() returns false if this node
  // does not own the keys.
  bool on_pull(NodeId from, const PullHead& head, std::vector<Key> keys);
  void on_unsubscribe(NodeId from, std::span<const Key> keys);
  void on_released(NodeId from, std::span<const Key> keys);
  void on_credit(NodeId from);

  // A row has changed, by a push of `author` or by this node's workers.
  void note_change(const OwnedRow& row, NodeId author) {
    if (!row.has(OwnedRow::kInDirectory)) return;
    directory_.mark_stale(directory_.find(table_.store->key_of(row)), author);
    rounds_may_be_due_ = true;
  }
  // This node's workers need these rows, which it owns, so any leases on them must end. If `call`
  // is given, its `missing` counts the rows that have not come back yet.
  void reclaim(std::span<const Key> keys, FetchCall* call);
  // This node's workers no longer need these rows, so a single subscriber may get the lease.
  void offer_leases(std::span<const Key> keys);

  // This node's rows now contain all updates of clocks below `complete`.
  void advance(Clock complete, bool at_barrier);
  // Sends whatever is due.
  void poll();

  size_t directory_entries() const { return directory_.size(); }

 private:
  struct Pull {
    NodeId from;
    PullHead head;
    std::vector<Key> keys;
  };
  // Somebody who waits for the end of a lease: another node, or a worker of this one.
  struct Waiter {
    NodeId node;
    CopyMode mode{};
    FetchCall* call = nullptr;
  };
  struct Subscriber {
    bool has_credit = false;
    Clock told;  // the clock that its last round has announced
    Instant next_round;
  };
  // A row to send. If `values` is null, the row has not been created yet and has its initial
  // values.
  struct Outgoing {
    Key key;
    const float* values = nullptr;
  };

  void serve(const Pull& pull);
  void serve_row(Directory::EntryId id, NodeId to, CopyMode mode);
  void recall(Directory::EntryId id);
  void offer_lease(Directory::EntryId id);
  void send_collected();
  void send_rows(NodeId to, RowsHead head, std::span<const Outgoing> rows);
  // What is sent for a row that is not stored. It is valid until the next call.
  const float* missing_row(Key key);
  bool is_round_due(NodeId node);
  void send_round(NodeId to);

  Context& context_;
  NodeTable& table_;
  const WantedRows& wanted_;  // the rows that this node's workers will use soon
  const std::vector<uint64_t>& applied_;
  std::vector<RowFinder>& finders_;
  Directory directory_;  // who subscribes to each row, and who holds its lease
  Clock complete_;       // see advance()
  Clock last_barrier_;
  std::vector<Pull> early_pulls_;  // which need a later clock than `complete_`
  std::unordered_map<Directory::EntryId, std::vector<Waiter>> waiters_;
  std::vector<Subscriber> subscribers_;  // by node
  bool rounds_may_be_due_ = false;

  // What send_collected() will send, in this order.
  std::map<std::pair<NodeId, CopyMode>, std::vector<Outgoing>> answers_;
  KeyLists grants_;
  KeyLists recalls_;

  RowPacker packer_;
  std::vector<Outgoing> outgoing_;
  std::vector<float> initial_;
};

}  // namespace hemiola::table
