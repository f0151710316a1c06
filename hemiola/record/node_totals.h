// The sums over a run's record from which the diagnosis is made: one for each node, however many
// processes it has had, and one for the whole job.
#pragma once

#include <map>
#include <string>

#include "hemiola/record/record.h"

namespace hemiola::record {

struct NodeTotals {
  // The share of its workers' time.
  double share(Activity activity) const { return ratio(usage[activity], usage.total_seconds()); }
  double blocked_share() const { return share(Activity::communicating) + share(Activity::waiting); }
  // Steps in which the nodes synchronise, which are fewer than the micro-batches.
  double whole_steps() const;

  static double ratio(double part, double whole) { return whole > 0 ? part / whole : 0; }

  std::string host;
  uint32_t cores = 0, workers = 0;
  bool uses_network = false;
  double seconds = 0;  // for which it has had a process
  WorkerUsage usage;
  ProcessUsage process;
  StepTimes step_times;
  std::map<uint32_t, Peer> peers;
};

struct JobTotals {
  explicit JobTotals(const RunRecord& record);

  // The time that the workers of other nodes have waited for `node`, as a share of their time.
  double waiting_caused_by(uint32_t node) const;

  std::map<uint32_t, NodeTotals> nodes;
  NodeTotals all;
};

}  // namespace hemiola::record
