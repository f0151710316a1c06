// Carries out one node's part of an OwnershipPlan: it sends partitions to their new owners, takes
// over its own, and restores lost ones.
//
// The membership may change again at any point. No copy of a partition is deleted here, so the next
// handover finds at least the copies that this one has found.
#pragma once

#include <vector>

#include "hemiola/table/recovery/lost_rows.h"
#include "hemiola/table/recovery/ownership_plan.h"
#include "hemiola/table/recovery/replicator.h"

namespace hemiola::table {

class Handover {
 public:
  static void write_inventory(const NodeTable& table, Writer& writer);

  Handover(Context& context, NodeTable& table) : context_(context), table_(table) {}

  // Also sets NodeTable::owners. Returns false if an inventory is malformed.
  bool plan(std::span<const Bytes> inventories);
  const OwnershipPlan& planned() const { return plan_; }

  // Returns false if it must be called again, because of flow control or to let other events in.
  bool proceed(LostRows& lost_rows);
  // Handles a `handover` section. Returns false if it is malformed.
  bool handle(const ReceivedSection& section);

  // By partition, the copies that will exist once all nodes have finished the handover.
  std::vector<OtherCopies> other_copies() const;

 private:
  // Returns false if it must be retried, because more than 8 MiB are in flight to the new owner.
  bool send(uint32_t number);
  void reload(uint32_t number, LostRows& lost_rows);
  void own(uint32_t number);

  Context& context_;
  NodeTable& table_;
  OwnershipPlan plan_;
  // Each node's last push when it wrote its inventory, whether or not that push has arrived. A
  // reloaded partition ignores the pushes up to these.
  std::shared_ptr<Watermarks> last_pushes_;
  uint32_t next_ = 0;  // the first partition that proceed() has not done
};

}  // namespace hemiola::table
