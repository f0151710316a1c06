// A node's progress through an Assignment.
//
// With hundreds of nodes and short micro-batches, the leader could not answer a claim for each, so
// it leases several at once. A node that runs ahead of its device gets its whole share. The claim
// of the last one only asks for more work.
//
// Micro-batches that are computed at once count as one here.
//
// If the leader revokes the lease, the node gives back the micro-batches that it has not begun. The
// event loop does this, so a stalled program does not hold up the step.
#pragma once

#include <cstdint>
#include <deque>
#include <utility>
#include <vector>

#include "hemiola/steps/messages.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola::steps {

// How many of its later micro-batches a node is told about, so that it can prefetch their data.
inline constexpr size_t kUpcoming = 8;

class Lease {
 public:
  Lease() = default;
  explicit Lease(Assignment assignment)
      : unfinished_(assignment.leased.begin(), assignment.leased.end()),
        upcoming_(std::move(assignment.upcoming)),
        is_granted_(assignment.is_lease) {
    unfinished_.push_back(assignment.last);
  }

  bool is_active() const { return !unfinished_.empty(); }
  // Whether no other node can get the current micro-batch.
  bool is_granted() const { return is_granted_; }
  // Whether the current micro-batch needs no claim.
  bool covers_current() const { return unfinished_.size() > 1; }

  // The first unfinished micro-batch, as an assignment of its own.
  Assignment current() const {
    HEMIOLA_CHECK(is_active());
    Assignment single{unfinished_.front(), {}};
    for (size_t i = 1; i < unfinished_.size() && i <= kUpcoming; ++i)
      single.upcoming.push_back({0, unfinished_[i].first, unfinished_[i].count});
    for (size_t i = 0; i < upcoming_.size() && single.upcoming.size() < kUpcoming; ++i) {
      single.upcoming.push_back(upcoming_[i]);
    }
    return single;
  }

  // Returns true if the micro-batch needs no claim, in which case another one follows.
  bool finish_current() {
    if (is_active()) unfinished_.pop_front();
    return is_active();
  }

  // Returns true once if no other node can get the last micro-batch either, so that its claim needs
  // no answer.
  bool take_grant() { return std::exchange(is_granted_, false); }

  // Ends the lease, and returns how many micro-batches follow the current one. The current one must
  // then be claimed.
  uint32_t give_up() {
    HEMIOLA_CHECK(is_active());
    is_granted_ = false;
    return static_cast<uint32_t>(std::exchange(unfinished_, {}).size() - 1);
  }

 private:
  std::deque<MicroBatches> unfinished_;       // in order
  std::vector<UpcomingMicroBatch> upcoming_;  // planned for this node, but not assigned yet
  bool is_granted_ = false;
};

}  // namespace hemiola::steps
