// Checks after every simulated event that at most one node holds a row exclusively, and at the end
// that no node has more copies than the placement should leave there.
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

  // Checks up to kRowsPerEvent rows, and throws Violation. A node can gain a row only while it
  // handles an event, so only `active` is inspected.
  void after_event(const Nodes& nodes, NodeId active);

  // Call it when no message is in flight.
  void check_one_holder_each(const Nodes& nodes) const;
  void check_copies_at_most(const Nodes& nodes, uint32_t most) const;

  uint64_t moves() const { return moves_; }  // how often a row's exclusive holder has changed
  // The peak number of copies on all n nodes together, sampled every 16 * n events.
  uint64_t copies() const { return copies_; }

 private:
  static constexpr size_t kRowsPerEvent = 16;

  // Throws Violation if two nodes hold the row exclusively.
  std::optional<NodeId> exclusive_holder(const Nodes& nodes, uint32_t row) const;
  uint32_t copies_on(const TableSet& node) const;

  TableId table_;
  std::vector<Key> keys_;                       // by row
  std::vector<std::optional<NodeId>> holders_;  // by row: the last exclusive holder
  std::vector<uint32_t> next_row_;              // by node: the row at which its checks continue
  uint64_t events_ = 0;
  uint64_t moves_ = 0;
  uint64_t copies_ = 0;
};

}  // namespace hemiola::storm
