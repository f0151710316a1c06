// Detects that a job spends most of its time communicating. The slowest node waits only for
// messages, so the shortest waiting time of any node is a lower bound on the cost of communication.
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

  // Call this a few times a second. It returns the share of communication at most once, when that
  // exceeds one half over at least ten seconds.
  std::optional<double> observe(const Waited& waited, Instant now);

 private:
  // The measurement begins again at every membership change.
  Waited at_start_;
  Instant start_;
  bool has_reported_ = false;
};

// How the workers synchronise the model, as far as the advice depends on it.
struct SyncMethod {
  bool has_exact_steps = false;
  std::optional<AverageRule> average = {};
  bool bounds_staleness = false;
  bool is_compressed = false;  // its exact steps are
  bool has_exact_tables = false;
};

// `share` is the result of observe().
CommunicationBound advise_on_communication(double share, const SyncMethod& sync_method);

}  // namespace hemiola
