// Writes this node's pulls and pushes of one table into frames, and takes the answers to the pulls
// that bypass the cache.
#pragma once

#include <unordered_map>

#include "hemiola/table/context.h"
#include "hemiola/table/node_table.h"
#include "hemiola/table/recent_pulls.h"

namespace hemiola::table {

class OwnerLinks {
 public:
  OwnerLinks(Context& context, NodeTable& table)
      : context_(context),
        table_(table),
        recent_(context.place.nodes, RecentPulls(context.place.nodes, context.tables.size())) {}

  // Chooses `head.request`, and returns it.
  uint32_t send_pull(NodeId owner, PullHead head, std::vector<Key> keys);
  // Returns the bytes sent.
  size_t send_push(NodeId owner, PushLog::Push& push) {
    return send_part(owner, push, push.keys, push.updates.span());
  }
  // Begins a generation: sends the logged pushes to the present owners of their rows.
  void resend_log();

  void request(std::shared_ptr<RowRequest> request);
  // Returns false if this is no valid answer to a request().
  bool on_rows(NodeId owner, const RowsHead& head, std::span<const std::byte> rows);

 private:
  size_t send_part(NodeId owner, PushLog::Push& push, std::span<const Key> keys,
                   std::span<const std::byte> updates);

  Context& context_;
  NodeTable& table_;
  std::vector<RecentPulls> recent_;  // by owner
  uint32_t last_request_ = 0;
  std::unordered_map<uint32_t, std::shared_ptr<RowRequest>> unanswered_;
};

}  // namespace hemiola::table
