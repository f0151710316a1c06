// Makes the tables ready for training after a membership change.
//
// 1. Every node tells every other which copies of partitions it has: its *inventory*.
// 2. All compute the same plan (ownership_plan.h), and carry it out (handover.h).
// 3. When all have done so, each resends its pushes that were not safe. A partition skips those
//    that it has, so every update of a surviving node counts exactly once, except in lost
//    partitions.
//
// This class does the first two steps, and then starts each TableService. Nodes start at different
// times, so it holds back the messages that arrive too early.
#pragma once

#include <deque>
#include <memory>
#include <span>
#include <vector>

#include "hemiola/table/recovery/lost_rows.h"
#include "hemiola/table/table_service.h"

namespace hemiola::table {

class Recovery {
 public:
  Recovery(Context& context, std::span<const std::unique_ptr<TableService>> services,
           RowSource* lost_rows);

  // Sends this node's inventory. Call it when the connections to all nodes are up.
  void begin();
  // Handles any section that arrives before the services start. Returns false if it is malformed.
  bool handle(ReceivedSection section);
  // Returns true when it has started the services and requeued the sections that it held back.
  bool proceed();

 private:
  bool handle_inventory(const ReceivedSection& section);
  bool make_plans();  // one for each table; returns false if an inventory is malformed

  Context& context_;
  const std::span<const std::unique_ptr<TableService>> services_;
  LostRows lost_rows_;
  std::vector<std::vector<Bytes>> inventories_;  // by table and node
  uint32_t inventories_missing_;
  // The newest checkpoint in any inventory.
  uint32_t newest_source_ = 0;
  bool planned_ = false;
  size_t services_done_ = 0;  // the number of tables whose handover this node has finished
  uint32_t nodes_handing_over_;
  std::deque<ReceivedSection> handovers_;  // partitions that arrived before the plan was made
  std::deque<ReceivedSection> early_;      // messages from nodes whose services have started
};

}  // namespace hemiola::table
