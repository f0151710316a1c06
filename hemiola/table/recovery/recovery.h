// Brings the tables of parameters into a working state after a change of the membership (the set of
// nodes). A table is divided into *partitions*, groups of rows that are owned and backed up as a
// unit.
//
// 1. Every node tells every other which copies of partitions it has: its *inventory*.
// 2. From these, all compute the same plan (ownership_plan.h). Partitions that change their owner
//    are sent, backups of lost owners are promoted, and partitions without a copy are reloaded.
// 3. When all nodes have done so, each resends its pushes (batches of updates) that were not known
//    to be backed up. A partition skips those that it contains, so every update of a surviving node
//    counts exactly once.
//
// This class does the first two steps, and then starts each table's ordinary protocol, its
// TableService. Nodes reach that point at different times, so it holds back the messages that
// arrive too early.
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
  // `lost_rows` supplies the partitions of which no node has a copy, for example from a checkpoint.
  Recovery(Context& context, std::span<const std::unique_ptr<TableService>> services,
           RowSource* lost_rows);

  // The links to all nodes are up.
  void begin();
  // Handles any section (message) that arrives before the services have started. Returns false if
  // it is malformed.
  bool take(ReceivedSection section);
  // Advances the recovery as far as the messages so far allow. Returns true when it has started the
  // services, and has put the sections that it held back into the queue of incoming messages
  // (Context::frames).
  bool proceed();

 private:
  bool take_inventory(const ReceivedSection& section);
  bool make_plans();

  Context& context_;
  const std::span<const std::unique_ptr<TableService>> services_;
  LostRows lost_rows_;
  std::vector<std::vector<Bytes>> inventories_;  // by table and node
  uint32_t inventories_missing_;
  // The newest source of lost rows, such as a checkpoint, that any node has reported.
  uint32_t newest_source_ = 0;
  bool planned_ = false;
  size_t services_done_ = 0;  // the tables whose partitions this node has finished handing over
  uint32_t nodes_handing_over_;
  std::deque<ReceivedSection> handovers_;  // that came before the plan
  std::deque<ReceivedSection> early_;      // from nodes that have started
};

}  // namespace hemiola::table
