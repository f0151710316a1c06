// Applies the pushes of all nodes to the rows that this node owns, and tells their senders how far
// it has got.
//
// A sender's pushes arrive in the order of their numbers, so one number for each sender says which
// of them the rows contain. After a change of the membership, senders resend what was not safe, and
// each partition skips the pushes that it contains already (CopyState::watermarks).
//
// A strict table holds pushes back until all workers have finished their clock, and then applies
// them in the order of their workers, so that sums are rounded in the same way in every run.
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

  // `finders` has an element for each member and leaving node.
  PushApplier(Context& context, NodeTable& table, std::vector<RowFinder>& finders,
              OnChange on_change);

  // False: the push is unreadable.
  bool on_push(NodeId from, const Bytes& body);
  // The node has resent all its pushes up to this number that were not safe.
  void on_resent(NodeId from, uint64_t number);
  // Applies the pushes of clocks below `complete` that were held back.
  void advance(Clock complete);

  // By node, its last push that the rows contain.
  const std::vector<uint64_t>& applied() const { return applied_; }
  // The pushes up to these numbers are in all copies of the rows.
  void set_safe(const std::vector<uint64_t>& safe);
  void poll();

 private:
  struct Push {
    NodeId from;
    PushHead head;
    Bytes records;
  };
  struct Sender {
    PushStatus status;
    size_t unreported_bytes = 0;
    bool has_news = false;
    bool is_urgent = false;  // it may be waiting for the news
  };

  bool apply(const Push& push);
  bool contains(const OwnedRow& row, const Push& push) const;
  void add_news(NodeId sender, bool urgent);

  Context& context_;
  NodeTable& table_;
  std::vector<RowFinder>& finders_;
  const OnChange on_change_;
  std::vector<uint64_t> applied_;
  std::vector<Sender> senders_;
  std::vector<NodeId> with_news_;
  std::vector<Push> held_back_;
  RowPacker packer_;
};

}  // namespace hemiola::table
