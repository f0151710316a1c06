// Makes the tables of parameters ready for training again after a change of the membership (the set
// of nodes). A table is divided into *partitions*, groups of rows that are owned and backed up as a
// unit: one node, the owner, holds their authoritative values, and another may keep a backup.
//
// 1. Every node tells every other which copies of partitions it has: its *inventory*.
// 2. From these, all compute the same plan of who will own each partition (ownership_plan.h), and
//    carry it out, which is called the *handover*. Partitions that change their owner are sent to
//    the new one, a backup takes the place of a copy whose owner has failed, and partitions without
//    any copy are reloaded from a checkpoint or get their initial values.
// 3. When all nodes have done so, each resends its pushes (batches of updates) that were not known
//    to be backed up. A partition skips those that it has already applied, so every update of a
//    surviving node counts exactly once, except in partitions that had no copy left.
//
// This class does the first two steps, and then starts each table's TableService, which serves
// reads and updates during training. Nodes start their services at different times, so this class
// holds back the messages that arrive too early.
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
  // `context` holds this node's tables and its message queues. `lost_rows` supplies
  // the partitions of which no node has a copy, for example from a checkpoint.
  Recovery(Context& context, std::span<const std::unique_ptr<TableService>> services,
           RowSource* lost_rows);

  // Sends this node's inventory. Call it when the connections to all nodes are up.
  void begin();
  // Handles any message that arrives before the services have started. A message is called a
  // *section*, because several can travel in one network frame. Returns false if it is malformed.
  bool handle(ReceivedSection section);
  // Advances the recovery as far as the messages so far allow. Returns true when it has started the
  // services, and has put the sections that it held back into the queue of incoming messages
  // (Context::frames).
  bool proceed();

 private:
  bool handle_inventory(const ReceivedSection& section);
  bool make_plans();  // one for each table; returns false if an inventory is malformed

  Context& context_;
  const std::span<const std::unique_ptr<TableService>> services_;
  LostRows lost_rows_;
  std::vector<std::vector<Bytes>> inventories_;  // by table and node
  // The number of nodes whose inventory has not arrived yet.
  uint32_t inventories_missing_;
  // The number of the newest checkpoint that any node has reported with its inventory. Lost rows
  // are reloaded from it.
  uint32_t newest_source_ = 0;
  bool planned_ = false;
  size_t services_done_ = 0;  // the number of tables whose handover this node has finished
  // The number of nodes that have not yet announced the end of their handover.
  uint32_t nodes_handing_over_;
  std::deque<ReceivedSection> handovers_;  // partitions that arrived before the plan was made
  std::deque<ReceivedSection> early_;      // messages from nodes whose services have started
};

}  // namespace hemiola::table
