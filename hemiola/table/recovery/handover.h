// A table of parameters is divided into *partitions* (groups of rows). The node that *owns* a
// partition holds its authoritative values, and another node may keep a backup. After a change of
// the membership (the set of nodes), an OwnershipPlan says which node will own each partition.
// Handover carries out one node's part of that plan: it sends partitions to their new owners, takes
// over those that it will own, and restores lost ones from a checkpoint or resets them to their
// initial values.
//
// The membership may change again at any point of this handover. No copy of a partition is deleted
// here, so the next handover finds at least the copies that this one has found. An *inventory* is a
// node's list of its copies of partitions, as owner or as backup.
#pragma once

#include <vector>

#include "hemiola/table/recovery/lost_rows.h"
#include "hemiola/table/recovery/ownership_plan.h"
#include "hemiola/table/recovery/replicator.h"

namespace hemiola::table {

class Handover {
 public:
  // Serialises this node's inventory for `table`, to be sent to all nodes.
  static void write_inventory(const NodeTable& table, Writer& writer);

  // `context` gives this node's id, the set of nodes, the current time and the means to send
  // messages, and `table` is this node's part of one table.
  Handover(Context& context, NodeTable& table) : context_(context), table_(table) {}

  // Computes the plan from the inventories of all nodes, and sets NodeTable::owners. Returns false
  // if an inventory is malformed.
  bool plan(std::span<const Bytes> inventories);
  const OwnershipPlan& planned() const { return plan_; }

  // Carries out the plan for the next partitions, and returns true once it has dealt with all of
  // them. It returns false if it must be called again, because send() has to wait or because the
  // node should handle other events first. `lost_rows` supplies the partitions of which no node has
  // a copy.
  bool proceed(LostRows& lost_rows);
  // Handles a `handover` message, in which another node sends the rows of a partition. `section`
  // is that message, one of a batch that was sent together (frames.h). Returns false if the message
  // is malformed.
  bool handle(const ReceivedSection& section);

  // For each partition that this node owns: which other nodes will have an up-to-date or an
  // outdated copy of it once all nodes have finished the handover.
  std::vector<OtherCopies> other_copies() const;

 private:
  // These take the number of a partition. send() returns false if it must be tried again later,
  // because more than 8 MiB are in flight to the new owner.
  bool send(uint32_t number);
  void reload(uint32_t number, LostRows& lost_rows);
  void own(uint32_t number);  // makes this node the owner

  Context& context_;
  NodeTable& table_;
  OwnershipPlan plan_;
  // For each node, the sequence number of the last push (batch of updates) that it had sent for
  // this table when it wrote its inventory, whether or not that push has arrived. A reloaded
  // partition ignores the pushes up to these when they are resent, because the checkpoint may
  // contain some of them.
  std::shared_ptr<Watermarks> last_pushes_;
  uint32_t next_ = 0;  // the first partition that proceed() has not done
};

}  // namespace hemiola::table
