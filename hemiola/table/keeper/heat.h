// Which rows of a table are hot: wanted so often that every node should hold a copy.
//
// Each node counts in how many of its clocks it wanted a row, and reports rows that stand out to
// their home, which decides. So nobody needs a list of frequencies beforehand.
#pragma once

#include <cstdint>
#include <unordered_map>
#include <vector>

#include "hemiola/core/memory/arena.h"
#include "hemiola/table/rows/messages.h"
#include "hemiola/table/rows/placement.h"

namespace hemiola {

class Heat {
 public:
  Heat(Placement placement, uint32_t rows, uint32_t nodes, uint32_t workers);

  // A worker began to want these rows.
  void count(std::span<const Key> keys);
  void clock() { ++clocks_; }

  // Enough was counted since the last report, or a counter is full.
  bool due() const { return counted_ >= next_report_ || full_; }
  // Returns the rows that stand out, by home, and starts to count anew.
  std::vector<std::vector<HeatRecord>> report(const class Partition& partition);

  // As home: take() adds a report, decide() says which rows became hot and which are no longer.
  void take(std::span<const HeatRecord> records);
  struct Verdict {
    std::vector<Key> hot, cold;
  };
  Verdict decide();

 private:
  // A row is hot when the average node wants it in more than kHot of its clocks, until that falls
  // below kCold. It would else move away from nodes that still need it.
  static constexpr float kHot = 0.02F;
  static constexpr float kCold = 0.005F;

  Placement placement_;
  uint32_t nodes_;
  uint32_t workers_;
  Arena<uint16_t> counts_;
  uint64_t counted_ = 0;
  uint64_t next_report_ = 4096;
  uint64_t clocks_ = 0;
  bool full_ = false;
  std::unordered_map<Key, float> shares_;  // our home rows: sum of reports since the last decision
  std::unordered_map<Key, bool> hot_;      // our home rows that are hot
};

}  // namespace hemiola
