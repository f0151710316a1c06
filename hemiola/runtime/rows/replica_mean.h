// The protocol by which workers replace a replica in a table by the mean of their values, as a pure
// state machine. In each attempt all workers vote, and then follow the same decision:
//
//   1. Each fixes its *contribution*: the table's values plus its own changes.
//   2. After a barrier, each pushes its share of the contribution's distance from the table.
//   3. After another barrier, each reads the table.
//
// A membership change may stop each worker anywhere, and leave only some shares in the table. The
// next attempt keeps the contributions, so it arrives at the survivors' mean whatever the table
// holds. A worker that has read the table has no contribution any more, but proves that the mean is
// complete. Nodes are admitted only between two means.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

namespace hemiola::runtime {

class ReplicaMean {
 public:
  // The sum of all workers' votes goes to on_votes(), which returns whether steps 1 and 2 follow.
  std::vector<double> vote(bool has_changes) const {
    return {has_changes || keeps_contribution() ? 1.0 : 0.0, stage_ == Stage::complete ? 1.0 : 0.0};
  }
  bool on_votes(std::span<const double> sums) {
    if (sums[1] > 0) stage_ = Stage::complete;
    return sums[0] > 0 && stage_ != Stage::complete;
  }
  bool keeps_contribution() const { return stage_ == Stage::fixed; }
  void on_contribution_fixed() { stage_ = Stage::fixed; }
  void on_read() {
    if (stage_ == Stage::fixed) stage_ = Stage::complete;
  }
  bool is_complete() const { return stage_ == Stage::complete; }

 private:
  enum class Stage : uint8_t { idle, fixed, complete };

  Stage stage_ = Stage::idle;
};

}  // namespace hemiola::runtime
