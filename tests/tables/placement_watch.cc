#include "tests/tables/placement_watch.h"

#include <algorithm>

#include "tests/tables/numbered_rows.h"

namespace hemiola::storm {

Watch::Watch(TableId table, const TableSpec& spec, uint32_t rows) : table_(table), holders_(rows) {
  for (uint32_t row = 0; row < rows; ++row) keys_.push_back(oracle::key_of(spec, row));
}

std::optional<NodeId> Watch::exclusive_holder(const Nodes& nodes, uint32_t row) const {
  std::optional<NodeId> holder;
  for (const TableSet* node : nodes) {
    if (node->holding(table_, keys_[row]) != TableSet::Holding::exclusive) continue;
    if (holder) {
      throw oracle::Violation("row " + std::to_string(row) + " is held exclusively by node " +
                              std::to_string(holder->value) + " and by node " +
                              std::to_string(node->place().self.value));
    }
    holder = node->place().self;
  }
  return holder;
}

uint32_t Watch::copies_on(const TableSet& node) const {
  return static_cast<uint32_t>(std::ranges::count_if(
      keys_, [&](Key key) { return node.holding(table_, key) == TableSet::Holding::copy; }));
}

void Watch::after_event(const Nodes& nodes, NodeId active) {
  if (next_row_.empty()) {
    next_row_.resize(nodes.size());
    for (uint32_t row = 0; row < keys_.size(); ++row) holders_[row] = exclusive_holder(nodes, row);
  }
  uint32_t& row = next_row_[active.value];
  for (size_t i = 0; i < std::min(kRowsPerEvent, keys_.size()); ++i) {
    row = row + 1 < keys_.size() ? row + 1 : 0;
    if (holders_[row] == active) continue;
    if (nodes[active.value]->holding(table_, keys_[row]) != TableSet::Holding::exclusive) continue;
    holders_[row] = exclusive_holder(nodes, row);
    ++moves_;
  }
  if (++events_ % (16 * nodes.size()) != 0) return;
  uint64_t copies = 0;
  for (const TableSet* node : nodes) copies += copies_on(*node);
  copies_ = std::max(copies_, copies);
}

void Watch::check_one_holder_each(const Nodes& nodes) const {
  for (uint32_t row = 0; row < keys_.size(); ++row) {
    if (exclusive_holder(nodes, row)) continue;
    throw oracle::Violation("at the end no node holds row " + std::to_string(row) + " exclusively");
  }
}

void Watch::check_copies_at_most(const Nodes& nodes, uint32_t most) const {
  for (const TableSet* node : nodes) {
    const uint32_t copies = copies_on(*node);
    if (copies <= most) continue;
    throw oracle::Violation("at the end node " + std::to_string(node->place().self.value) +
                            " holds " + std::to_string(copies) + " copies, " +
                            std::to_string(most) + " would do");
  }
}

}  // namespace hemiola::storm
