// Adds up the *record* of a training run, which holds measurements of how each worker has spent its
// time and of the traffic on each link between nodes (record.h). There are totals for each node and
// for the whole job. A node's totals cover all its processes, of which it has several if it was
// restarted. The diagnosis of what has slowed the run down (diagnosis.h) is made from these totals.
#pragma once

#include <map>
#include <string>

#include "hemiola/record/record.h"

namespace hemiola::record {

struct NodeTotals {
  // The fraction of the workers' time that went into an activity, such as computing or saving.
  double share(Activity activity) const { return ratio(usage[activity], usage.total_seconds()); }
  // The fraction of the time in which the workers were blocked, either by the transfer of messages
  // (`communicating`) or by another worker that had not yet done what they needed (`waiting`).
  double blocked_share() const { return share(Activity::communicating) + share(Activity::waiting); }
  // The number of training steps. A step that is split into micro-batches counts once here, whereas
  // `usage` counts each micro-batch as a step.
  double whole_steps() const;

  static double ratio(double part, double whole) { return whole > 0 ? part / whole : 0; }

  std::string host;
  uint32_t cores = 0, workers = 0;
  bool uses_network = false;  // false if its links are Unix sockets, or if it has none
  double seconds = 0;         // for how long its processes have run
  WorkerUsage usage;          // the workers' seconds in each activity, and their examples and steps
  ProcessUsage process;       // the processes' CPU time, traffic and number of parameter reads
  StepTimes step_times;       // the steps' computing time: the total, and a sample of steps
  std::map<uint32_t, Peer> peers;  // by node: time spent waiting for it, bytes received from it
};

struct JobTotals {
  explicit JobTotals(const RunRecord& record);

  // The time that the workers of other nodes have waited for `node`, as a fraction of those
  // workers' total time.
  double waiting_caused_by(uint32_t node) const;

  std::map<uint32_t, NodeTotals> nodes;  // by the number of the node
  // The whole job. Its `host`, `cores`, `uses_network` and `peers` are not set.
  NodeTotals all;
};

}  // namespace hemiola::record
