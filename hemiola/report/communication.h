// Notices that a run spends most of its time communicating, and knows what to try instead.
//
// A worker waits either for a slower node or for messages that are under way. The slowest node
// waits only for the second reason, so the least waiting time of all nodes is a lower bound on the
// time that communication costs. stalls.h reports the first reason.
#pragma once

#include <map>
#include <optional>

#include "hemiola/average/replicas/rule.h"
#include "hemiola/core/types.h"
#include "hemiola/events.h"

namespace hemiola {

class CommunicationDetector {
 public:
  // For each node, the total time that one of its workers has waited so far.
  using Waited = std::map<NodeId, Duration>;

  // Call this a few times a second. It returns the share of the time that communication has taken,
  // at the first call at which that is more than half of a run of at least ten seconds.
  std::optional<double> observe(const Waited& waited, Instant now);

 private:
  // Periods in which the set of nodes stays the same are measured from their first sample.
  Waited at_start_;
  Instant start_;
  bool has_reported_ = false;
};

// How a job shares its model, as far as the advice depends on it.
struct SharingOfModel {
  bool has_exact_steps = false;
  std::optional<AverageRule> average = {};
  bool bounds_staleness = false;  // of the rows of tables
};

CommunicationBound advise_on_communication(double share, const SharingOfModel& sharing);

}  // namespace hemiola
