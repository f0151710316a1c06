// Inspects the tables of all simulated nodes after every event. At most one node at a time may
// change a row without telling others, and copies may exist only as long as their placement allows.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "tests/tables/sweep.h"

namespace hemiola::storm {

class Watch {
 public:
  using Nodes = oracle::SimulatedJob::Nodes;

  // Watches the rows with the numbers below `rows` (numbered_rows.h).
  Watch(TableId table, const TableSpec& spec, uint32_t rows);

  // Throws Violation if two nodes hold a row exclusively. A node gets a row only in an event of
  // its own, so only `active` is inspected. For large tables each call checks a part.
  void after_event(const Nodes& nodes, NodeId active);

  // Call it when nothing is in flight: exactly one node holds each row exclusively.
  void one_holder_each(const Nodes& nodes) const;
  // No node has more than `most` copies.
  void copies_at_most(const Nodes& nodes, uint32_t most) const;

  uint64_t moves() const { return moves_; }
  uint64_t copies() const { return copies_; }  // the largest number on all nodes together

 private:
  static constexpr size_t kRowsPerEvent = 16;

  // Throws Violation if there are two.
  std::optional<NodeId> exclusive_holder(const Nodes& nodes, uint32_t row) const;
  uint32_t copies_on(const TableSet& node) const;

  TableId table_;
  std::vector<Key> keys_;                       // by row
  std::vector<std::optional<NodeId>> holders_;  // by row: the last exclusive holder
  std::vector<uint32_t> next_row_;              // by node
  uint64_t events_ = 0;
  uint64_t moves_ = 0;
  uint64_t copies_ = 0;
};

}  // namespace hemiola::storm
