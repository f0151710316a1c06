// Inspects the tables of all simulated nodes after every event. Each row must have one owner, and
// replicas may exist only as long as their placement allows.
#pragma once

#include <cstdint>
#include <vector>

#include "tests/tables/sweep.h"

namespace hemiola::storm {

class Watch {
 public:
  explicit Watch(TableId table) : table_(table) {}

  // Throws Violation if two nodes own a row. For large tables each call checks a part.
  void after_event(const oracle::SimulatedJob::Nodes& nodes);

  // Call it when nothing is in flight: each row has exactly one owner.
  void one_owner_each(const oracle::SimulatedJob::Nodes& nodes) const;
  // No node has more than `most` copies.
  void copies_at_most(const oracle::SimulatedJob::Nodes& nodes, uint32_t most) const;

  uint64_t moves() const { return moves_; }
  uint64_t copies() const { return copies_; }  // the largest number on all nodes together

 private:
  static constexpr uint32_t kRowsAtOnce = 16;
  static constexpr uint32_t kEventsBetweenCounts = 32;

  TableId table_;
  std::vector<NodeId> owners_;  // by key: the last owner
  uint32_t hand_ = 0;
  uint64_t events_ = 0;
  uint64_t moves_ = 0;
  uint64_t copies_ = 0;
};

}  // namespace hemiola::storm
