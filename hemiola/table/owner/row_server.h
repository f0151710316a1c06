// Serves the rows of a table (a matrix of parameters) that this node owns, which means that it
// holds their authoritative values. It answers pulls (read requests), keeps other nodes' cached
// copies of the rows fresh, and grants and recalls leases.
//
// A *clock* is the number of a training step. A pull names a clock, and waits until the rows
// contain all updates of earlier clocks. A *subscriber* is a node that has asked for its copies to
// be kept fresh. It gets the rows that others have changed in batches called *rounds*. A round ends
// by announcing a clock, which means that the subscriber's copies now contain all updates of
// earlier clocks. If staleness is bounded, as in SSP, a round is sent whenever this node's rows
// have received all updates of another clock. One is also sent at each barrier. Any other round
// needs a *credit*, a permission that the subscriber sends when one of its steps ends. A slow node
// is therefore not flooded, and a row that changes often is sent only once in each round.
//
// A *lease* lets one other node update its own copy of a row and delay sending the changes, even
// beyond the staleness bound. No read sees the delay, because the owner recalls the lease before
// anyone else reads the row. Other nodes' pushes (updates) are still applied here and reach the
// lease's holder in its next round.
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
  // `context` has the current time and the outgoing messages, and `table` has the rows that
  // this node stores. `applied[n]` is the sequence number of the last push of node n that the rows
  // contain. `finders[n]` looks up the rows for the keys (row ids) in node n's requests.
  RowServer(Context& context, NodeTable& table, const WantedRows& wanted,
            const std::vector<uint64_t>& applied, std::vector<RowFinder>& finders);

  // These handle the messages of other nodes (messages.h). on_pull() returns false if the request
  // is invalid, for example because this node does not own the keys. on_released() means that
  // `from` has given up its leases on these rows after a recall.
  bool on_pull(NodeId from, const PullHead& head, std::vector<Key> keys);
  void on_unsubscribe(NodeId from, std::span<const Key> keys);
  void on_released(NodeId from, std::span<const Key> keys);
  void on_credit(NodeId from);

  // A row has changed, by a push of the node `author` or by this node's workers. If other nodes
  // subscribe to it, this notes in `directory_` that their copies need a refresh.
  void note_change(const OwnedRow& row, NodeId author) {
    if (!row.has(OwnedRow::kInDirectory)) return;
    directory_.mark_stale(directory_.find(table_.store->key_of(row)), author);
    rounds_may_be_due_ = true;
  }
  // This node's workers need these rows, which it owns, so any leases on them must end. `call`,
  // which may be null, is the request of a worker that waits for them. `call->missing` counts the
  // leases that have not been given up yet.
  void reclaim(std::span<const Key> keys, FetchCall* call);
  // This node's workers no longer need these rows, so each row that has exactly one subscriber may
  // be leased to it.
  void offer_leases(std::span<const Key> keys);

  // This node's rows now contain all updates of clocks below `complete`. `at_barrier` says that all
  // workers have met at a barrier, which makes a round due even without a staleness bound.
  void advance(Clock complete, bool at_barrier);
  // Sends the rounds that are due.
  void poll();

  // The number of rows whose subscribers or leases are being tracked.
  size_t directory_entries() const { return directory_.size(); }

 private:
  struct Pull {
    NodeId from;
    PullHead head;  // the request's id, the clock that it needs, and the kind of copy it asks for
    std::vector<Key> keys;
  };
  // Somebody who waits for the end of a lease: another node, or a worker of this one.
  struct Waiter {
    NodeId node;
    CopyMode mode{};  // what the node has asked for: a one-off copy, a subscription or a lease
    FetchCall* call = nullptr;  // the worker's request; null if another node waits
  };
  struct Subscriber {
    bool has_credit = false;
    Clock announced_clock;  // the clock that the last round to this node announced
    // A rate limit: until then no changed rows are sent to this node in answer to a credit. A round
    // may still be sent without rows, only to announce a clock.
    Instant next_round;
  };
  // A row to send. Rows are allocated on demand. If `values` is null, the row has not been
  // allocated yet and has its initial values.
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
  // Returns the initial values to send for a row that has not been allocated yet. They are valid
  // until the next call.
  const float* missing_row(Key key);
  bool is_round_due(NodeId node);
  void send_round(NodeId to);

  Context& context_;
  NodeTable& table_;
  const WantedRows& wanted_;  // the rows that this node's workers will use soon
  const std::vector<uint64_t>& applied_;
  std::vector<RowFinder>& finders_;
  Directory directory_;            // who subscribes to each row, and who holds its lease
  Clock complete_;                 // see advance()
  Clock last_barrier_;             // the value of complete_ at the last barrier
  std::vector<Pull> early_pulls_;  // pulls that wait for a later clock than `complete_`
  std::unordered_map<Directory::EntryId, std::vector<Waiter>> waiters_;
  std::vector<Subscriber> subscribers_;  // by node
  bool rounds_may_be_due_ = false;

  // send_collected() sends the contents of the next three members, in this order.
  std::map<std::pair<NodeId, CopyMode>, std::vector<Outgoing>> answers_;  // the replies to pulls
  KeyLists grants_;   // by node: the rows whose leases it gets
  KeyLists recalls_;  // by node: the rows whose leases it must give up

  RowPacker packer_;                // writes rows into messages
  std::vector<Outgoing> outgoing_;  // scratch space
  std::vector<float> initial_;      // holds the result of missing_row()
};

}  // namespace hemiola::table
