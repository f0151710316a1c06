// Applies the pushes (batches of updates) of all nodes to the rows of a parameter table that this
// node owns in its role as a parameter server. It acknowledges to each sender which of its
// pushes have arrived, and which are *safe*, that is, also contained in all backups of the rows on
// other nodes.
//
// Each sender numbers its pushes, and they arrive in that order, so the number of the last one
// applied says which pushes have been applied to the rows. After the set of nodes has changed,
// senders resend what was not safe, and each partition (group of rows) skips the pushes that it
// contains already. Each partition therefore has its own record of each sender's last push, in
// CopyState::watermarks (store/partition.h).
//
// A strict (bitwise reproducible) table holds pushes back until all workers have finished the step
// that made them (a step's number is its *clock*), and then applies them in the order of the
// workers' ids, so that sums are rounded in the same way in every run.
#pragma once

#include <functional>
#include <vector>

#include "hemiola/codec/row_packer.h"
#include "hemiola/table/context.h"
#include "hemiola/table/node_table.h"
#include "hemiola/table/store/row_finder.h"

namespace hemiola::table {

class PushApplier {
 public:
  using OnChange = std::function<void(std::span<const OwnedRow> rows, NodeId author)>;

  // `context` has what all tables of this node share, such as the outgoing messages, and `table` is
  // this node's state of the table. `finders` look up rows by their keys; there is one for each
  // sending node, including those that are leaving the job. `on_change` is told which rows a push
  // has changed, and which node has sent it (`author`).
  PushApplier(Context& context, NodeTable& table, std::vector<RowFinder>& finders,
              OnChange on_change);

  // Returns false if the push is malformed.
  bool on_push(NodeId from, const Bytes& body);
  // Call this when node `from` has resent all of its pushes up to `number` that were not safe.
  void on_resent(NodeId from, uint64_t number);
  // Call this when all workers have finished the clocks below `complete`. It applies the pushes of
  // those clocks that were held back.
  void advance(Clock complete);

  // By node, the number of its last push that the rows contain.
  const std::vector<uint64_t>& applied() const { return applied_; }
  // Call this when the pushes of each node n up to the number safe[n] have become safe.
  void set_safe(const std::vector<uint64_t>& safe);
  // Sends the acknowledgements that a sender may be waiting for, and those that can be piggybacked
  // on another message.
  void poll();

 private:
  struct Push {
    NodeId from;
    PushHead head;  // its number, and the worker and clock that made it
    Bytes records;  // the updates of its rows
  };
  struct Sender {
    PushStatus status;            // which of its pushes have arrived, and which are safe
    size_t unreported_bytes = 0;  // received since the last ack that said all pushes are safe
    // `status` has changed, and has not been sent yet.
    bool ack_is_pending = false;
    bool is_urgent = false;  // the sender may be waiting for that acknowledgement
  };

  // Returns false if the push is malformed, or has a row of a partition that is not owned here.
  bool apply(const Push& push);
  // Returns the rows of the push, and creates those that are missing. A table may be configured to
  // create a row only after several pushes to its key, and until then the row stays missing.
  std::span<const OwnedRow> find_rows(const Push& push, std::span<const Key> keys);
  // Whether the row's partition has already applied this push.
  bool contains(const OwnedRow& row, const Push& push) const;
  // Schedules an acknowledgement to `sender`.
  void schedule_ack(NodeId sender, bool urgent);

  Context& context_;
  NodeTable& table_;
  std::vector<RowFinder>& finders_;
  const OnChange on_change_;
  std::vector<uint64_t> applied_;
  std::vector<Sender> senders_;
  // The senders that are due an acknowledgement.
  std::vector<NodeId> pending_acks_;
  std::vector<Push> held_back_;
  RowPacker packer_;  // decodes the updates, which may be compressed
};

}  // namespace hemiola::table
