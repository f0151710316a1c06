// Adds up a run's record for each node, over all its processes, and for the whole job.
#pragma once

#include <map>
#include <string>

#include "hemiola/unstable/record/record.h"

namespace hemiola::record {

struct NodeTotals {
  double share(Activity activity) const { return ratio(usage[activity], usage.total_seconds()); }
  double blocked_share() const { return share(Activity::communicating) + share(Activity::waiting); }
  // A step with several micro-batches counts once here, whereas `usage` counts each of them.
  double whole_steps() const;

  static double ratio(double part, double whole) { return whole > 0 ? part / whole : 0; }

  std::string host;
  uint32_t cores = 0, workers = 0;
  bool uses_network = false;  // false if its links are Unix sockets, or if it has none
  double seconds = 0;         // for how long its processes have run
  WorkerUsage usage;
  ProcessUsage process;
  StepTimes step_times;
  std::map<uint32_t, Peer> peers;
};

struct JobTotals {
  explicit JobTotals(const RunRecord& record);

  // The share of their time that the other nodes' workers have waited for `node`.
  double waiting_caused_by(uint32_t node) const;

  std::map<uint32_t, NodeTotals> nodes;
  // The whole job. Its `host`, `cores`, `uses_network` and `peers` are not set.
  NodeTotals all;
};

}  // namespace hemiola::record
