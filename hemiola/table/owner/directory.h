// An owner's record of who subscribes to a row, whose copy is stale, and who holds its lease. Only
// rows with subscribers have an entry, so the other nodes' caches bound its size.
#pragma once

#include <bit>
#include <optional>
#include <vector>

#include "hemiola/table/store/key_index.h"
#include "hemiola/table/store/partition.h"

namespace hemiola::table {

class Directory {
 public:
  using EntryId = uint32_t;
  static constexpr EntryId kNoEntry = KeyIndex::kAbsent;

  struct Entry {
    Key key;
    OwnedRow row;
    uint32_t subscribers = 0;
    std::optional<NodeId> holder;  // the node with the lease; it is the only subscriber
    bool recalling = false;        // a recall was sent and has not been answered yet
  };

  explicit Directory(uint32_t nodes);

  size_t size() const { return index_.size(); }
  EntryId find(Key key) const { return index_.find(key); }
  EntryId find_or_insert(Key key, const OwnedRow& row);
  // Erases the entry if it has no subscribers and no recall is in flight.
  void erase_if_unused(EntryId id);
  Entry& operator[](EntryId id) { return entries_[id]; }

  void subscribe(EntryId id, NodeId node);
  // Also ends the lease if `node` holds it.
  void unsubscribe(EntryId id, NodeId node);
  void set_holder(EntryId id, std::optional<NodeId> holder);
  // REQUIRES: the entry has a subscriber.
  NodeId first_subscriber(EntryId id) const;
  bool has_subscriptions(NodeId node) const { return nodes_[node.value].subscriptions > 0; }

  // Marks the copies of all subscribers but `author`.
  void mark_stale(EntryId id, NodeId author);
  bool has_stale_copies(NodeId node) const { return !nodes_[node.value].stale.empty(); }
  // The copies then count as up to date, so the caller must send their new values.
  std::vector<EntryId> take_stale(NodeId node);

 private:
  struct Node {
    size_t subscriptions = 0;
    std::vector<EntryId> stale;  // some may have been unsubscribed since
  };
  // For one entry, a bit for each of 64 nodes.
  struct Bits {
    uint64_t subscribed = 0;
    uint64_t stale = 0;
  };

  Bits& bits(EntryId id, NodeId node) { return bits_[size_t{id} * words_ + node.value / 64]; }
  static uint64_t bit(NodeId node) { return uint64_t{1} << (node.value % 64); }

  const size_t words_;  // elements of bits_ for each entry
  KeyIndex index_;
  std::vector<Entry> entries_;
  std::vector<Bits> bits_;
  std::vector<EntryId> free_;  // unused elements of entries_
  std::vector<Node> nodes_;
};

}  // namespace hemiola::table
