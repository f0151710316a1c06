#include "hemiola/table/owner/directory.h"

#include <utility>

namespace hemiola::table {

Directory::Directory(uint32_t nodes) : words_((nodes + 63) / 64), nodes_(nodes) {}

Directory::EntryId Directory::find_or_insert(Key key, const OwnedRow& row) {
  const auto next = free_.empty() ? static_cast<EntryId>(entries_.size()) : free_.back();
  const EntryId id = index_.find_or_insert(key, next);
  if (id != next) return id;
  if (free_.empty()) {
    entries_.emplace_back();
    bits_.resize(bits_.size() + words_);
  } else {
    free_.pop_back();
  }
  entries_[id] = {.key = key, .row = row};
  row.set(OwnedRow::kInDirectory, true);
  return id;
}

void Directory::erase_if_unused(EntryId id) {
  const Entry& entry = entries_[id];
  if (entry.subscribers > 0 || entry.recalling) return;
  entry.row.set(OwnedRow::kInDirectory, false);
  index_.erase(entry.key);
  free_.push_back(id);
}

void Directory::subscribe(EntryId id, NodeId node) {
  Bits& word = bits(id, node);
  if ((word.subscribed & bit(node)) != 0) return;
  word.subscribed |= bit(node);
  ++entries_[id].subscribers;
  ++nodes_[node.value].subscriptions;
}

void Directory::unsubscribe(EntryId id, NodeId node) {
  Bits& word = bits(id, node);
  if ((word.subscribed & bit(node)) == 0) return;
  word.subscribed &= ~bit(node);
  word.stale &= ~bit(node);
  --entries_[id].subscribers;
  if (--nodes_[node.value].subscriptions == 0) nodes_[node.value].stale.clear();
  if (entries_[id].holder == node) set_holder(id, std::nullopt);
}

void Directory::set_holder(EntryId id, std::optional<NodeId> holder) {
  entries_[id].holder = holder;
  entries_[id].row.set(OwnedRow::kLeased, holder.has_value());
}

NodeId Directory::first_subscriber(EntryId id) const {
  size_t word = 0;
  while (bits_[id * words_ + word].subscribed == 0) ++word;
  return NodeId{
      static_cast<uint32_t>(64 * word + std::countr_zero(bits_[id * words_ + word].subscribed))};
}

void Directory::mark_stale(EntryId id, NodeId author) {
  for (size_t word = 0; word < words_; ++word) {
    Bits& of_nodes = bits_[id * words_ + word];
    uint64_t newly_stale = of_nodes.subscribed & ~of_nodes.stale;
    if (author.value / 64 == word) newly_stale &= ~bit(author);
    of_nodes.stale |= newly_stale;
    for (; newly_stale != 0; newly_stale &= newly_stale - 1)
      nodes_[64 * word + std::countr_zero(newly_stale)].stale.push_back(id);
  }
}

std::vector<Directory::EntryId> Directory::take_stale(NodeId node) {
  std::vector<EntryId> stale = std::exchange(nodes_[node.value].stale, {});
  std::erase_if(stale, [&](EntryId id) {
    Bits& word = bits(id, node);
    return (std::exchange(word.stale, word.stale & ~bit(node)) & bit(node)) == 0;
  });
  return stale;
}

}  // namespace hemiola::table
