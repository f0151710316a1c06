// A checker for tests in the simulator. After every event, such as a message or a timer, it
// inspects a table, which is a matrix of parameters whose rows are distributed over the nodes. At
// most one node at a time may hold a row *exclusively*, that is, change it without telling others.
// When the simulated job has ended, a test can also check that no node has more cached rows than
// the table's placement (its policy for caching and moving rows) should leave there.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "tests/tables/sweep.h"

// This namespace holds the tests of tables under random faults.
namespace hemiola::storm {

class Watch {
 public:
  using Nodes = oracle::SimulatedJob::Nodes;  // by node: a pointer to its tables

  // Watches the rows with the numbers 0 to `rows` - 1. numbered_rows.h maps these numbers to keys.
  Watch(TableId table, const TableSpec& spec, uint32_t rows);

  // Throws Violation, which reports a failed check, if two nodes hold a row exclusively. A node can
  // gain a row only while it handles an event, so only the node `active`, which has just handled
  // one, is inspected. Each call checks up to kRowsPerEvent rows.
  void after_event(const Nodes& nodes, NodeId active);

  // Checks that exactly one node holds each row exclusively. Call it when no message is in flight.
  void check_one_holder_each(const Nodes& nodes) const;
  // Checks that no node has more than `most` cached rows.
  void check_copies_at_most(const Nodes& nodes, uint32_t most) const;

  uint64_t moves() const { return moves_; }  // how often a row's exclusive holder has changed
  // The peak number of cached rows on all nodes together. With n nodes, they are counted once every
  // 16 * n events.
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
  uint64_t events_ = 0;                         // the number of calls of after_event()
  uint64_t moves_ = 0;
  uint64_t copies_ = 0;
};

}  // namespace hemiola::storm
