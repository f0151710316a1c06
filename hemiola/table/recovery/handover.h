// After a change of the membership (the set of nodes), carries out one node's part of the
// OwnershipPlan, which says who will own each partition (group of rows) of a table of parameters.
// It sends partitions to their new owners, takes over those that it will own, and reloads those
// that are lost.
//
// The membership may change again at any point of this. No copy is deleted here, so the next
// recovery finds at least the copies that this one has found. An *inventory* is a node's list of
// its copies of partitions, as owner or as backup.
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

  // Makes the plan, and sets NodeTable::owners. Returns false if an inventory is malformed.
  bool plan(std::span<const Bytes> inventories);
  const OwnershipPlan& planned() const { return plan_; }

  // Does some of the work, and returns true if none is left. `lost_rows` supplies the partitions of
  // which no node has a copy.
  bool proceed(LostRows& lost_rows);
  // Handles a `handover` message, which arrives as one section of a batch of messages (frames.h).
  // Returns false if it is malformed.
  bool take(const ReceivedSection& section);

  // The other copies of each partition that this node owns, once all nodes have handed over.
  std::vector<OtherCopies> other_copies() const;

 private:
  // These take the number of a partition. send() returns false if it must be tried again later,
  // because too many bytes are in flight to the new owner.
  bool send(uint32_t number);
  void reload(uint32_t number, LostRows& lost_rows);
  void own(uint32_t number);

  Context& context_;
  NodeTable& table_;
  OwnershipPlan plan_;
  // The number of each node's last push (batch of updates).
  std::shared_ptr<Watermarks> last_pushes_;
  uint32_t next_ = 0;  // the first partition that proceed() has not done
};

}  // namespace hemiola::table
