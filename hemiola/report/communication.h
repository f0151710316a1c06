// Detects that a training job spends most of its time communicating, and suggests to the user how
// to communicate less.
//
// A worker waits either for a slower node or for messages that are under way. The slowest node
// waits only for the second reason, so the shortest waiting time of any node is a lower bound on
// the time that communication costs. Slow nodes are reported by straggler_detector.h.
#pragma once

#include <map>
#include <optional>

#include "hemiola/average/replicas/rule.h"
#include "hemiola/core/types.h"
#include "hemiola/events.h"

namespace hemiola {

class CommunicationDetector {
 public:
  // For each node, the total time that a worker has waited so far, averaged over its workers.
  using Waited = std::map<NodeId, Duration>;

  // Call this a few times a second. It returns a value at most once: the fraction of the time that
  // communication has taken, as soon as that exceeds one half and the measurement has lasted for at
  // least ten seconds.
  std::optional<double> observe(const Waited& waited, Instant now);

 private:
  // The arguments of the observe() call with which the measurement began. It begins again whenever
  // the set of nodes changes.
  Waited at_start_;
  Instant start_;
  bool has_reported_ = false;
};

// How the workers synchronise the model, as far as the advice depends on it.
struct SyncMethod {
  // Whether the job uses synchronous data-parallel steps, in which all nodes sum the gradients of
  // one batch.
  bool has_exact_steps = false;
  // If each worker trains its own copy of the model: how and how often the copies are averaged.
  std::optional<AverageRule> average = {};
  // Reads from the parameter server have a staleness bound, as in BSP or SSP, and so may wait.
  bool bounds_staleness = false;
};

// Returns the event that tells the user that communication limits the job, and what to try instead.
// `share` is the result of observe().
CommunicationBound advise_on_communication(double share, const SyncMethod& sync_method);

}  // namespace hemiola
