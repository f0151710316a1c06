// Each row of a parameter matrix is stored by one node, its *owner*, and other nodes may cache it.
// In a Directory the owner records who has subscribed to a row (and so gets its changes), whose
// copy lacks a change, and who holds the row's *lease*. A lease is the right to change the row
// without telling the owner, until the owner *recalls* it by asking the holder to give it back.
// Only rows with subscribers have an entry, so the size of the other nodes' caches bounds the size
// of the directory.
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
    Key key;       // the row's id
    OwnedRow row;  // where the row is in the owner's memory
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

  // The node `author` has changed the row, so the copies of all other subscribers are now stale.
  void mark_stale(EntryId id, NodeId author);
  bool has_stale_copies(NodeId node) const { return !nodes_[node.value].stale.empty(); }
  // Returns the entries whose copies on `node` are stale, and marks these copies as up to date,
  // because the caller is to send their new values.
  std::vector<EntryId> take_stale(NodeId node);

 private:
  struct Node {
    size_t subscriptions = 0;
    std::vector<EntryId> stale;  // some may have been unsubscribed since
  };
  // For one entry and 64 nodes, a bit for each node: whether it has subscribed, and whether its
  // copy is stale.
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
