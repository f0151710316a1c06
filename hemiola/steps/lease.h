// A node's progress through an *assignment*, the list of micro-batches that it has been told to
// compute. Micro-batches are the parts into which the batch of a synchronous training step is cut
// (state_machine.h describes the protocol of a step).
//
// Normally a node *claims* each micro-batch that it has computed: it asks the leader, the node that
// coordinates the job, whether it may add the result to its sum of gradients, or whether another
// node has computed the same micro-batch first. With hundreds of nodes and short micro-batches, the
// leader could not answer all claims. So it *leases* some micro-batches to a node, which means that
// it gives them to nobody else, and the node adds them to its sum without asking. The last
// micro-batch of an assignment is always claimed, and that claim also asks for more work.
//
// If an idle node would finish one of the leased micro-batches sooner, the leader may revoke the
// lease (scheduler.h), and the node gives back those that it has not begun. Its event loop does
// this independently of its training loop, so a stalled training loop does not hold up the step.
#pragma once

#include <cstdint>
#include <deque>
#include <utility>
#include <vector>

#include "hemiola/steps/messages.h"

namespace hemiola::steps {

// How many of its later micro-batches a node is told about in advance, so that it can prefetch
// their data.
inline constexpr size_t kUpcoming = 8;

class Lease {
 public:
  Lease() = default;
  // An assignment consists of the micro-batches `leased`, followed by the one with the number
  // `index`. Assignment::upcoming only announces later ones, for prefetching.
  explicit Lease(Assignment assignment)
      : unfinished_(assignment.leased.begin(), assignment.leased.end()),
        upcoming_(std::move(assignment.upcoming)) {
    unfinished_.push_back(assignment.index);
  }

  // False once the last micro-batch is finished or the lease is given up.
  bool is_active() const { return !unfinished_.empty(); }
  // Whether the current micro-batch needs no claim.
  bool covers_current() const { return unfinished_.size() > 1; }

  // The first unfinished micro-batch, as an assignment of its own. The following ones become its
  // `upcoming`, in which `steps_ahead` says how many training steps after the current step each one
  // is due. REQUIRES: is_active().
  Assignment current() const {
    Assignment single{unfinished_.front(), {}};
    for (size_t i = 1; i < unfinished_.size() && i <= kUpcoming; ++i)
      single.upcoming.push_back({.steps_ahead = 0, .index = unfinished_[i]});
    for (size_t i = 0; i < upcoming_.size() && single.upcoming.size() < kUpcoming; ++i) {
      single.upcoming.push_back(upcoming_[i]);
    }
    return single;
  }

  // Marks the current micro-batch as finished. Returns true if it needs no claim, in which case
  // another one follows.
  bool finish_current() {
    if (is_active()) unfinished_.pop_front();
    return is_active();
  }

  // Ends the lease, and returns how many micro-batches follow the current one. The current one must
  // then be claimed. REQUIRES: is_active().
  uint32_t give_up() { return static_cast<uint32_t>(std::exchange(unfinished_, {}).size() - 1); }

 private:
  std::deque<uint32_t> unfinished_;           // in order
  std::vector<UpcomingMicroBatch> upcoming_;  // planned for this node, but not assigned yet
};

}  // namespace hemiola::steps
