#include "hemiola/record/node_totals.h"

#include <algorithm>

namespace hemiola::record {
namespace {

void add_process(NodeTotals& totals, const ProcessRecord& process) {
  totals.seconds += process.ended - process.began;
  totals.usage.add(process.total());
  totals.process.add(process.process_total());
  totals.step_times.add(process.step_times);
}

}  // namespace

double NodeTotals::whole_steps() const {
  // Older records have no `batches`.
  const double batches = std::max(step_times.batches, step_times.optimizer_steps);
  return batches > 0 ? batches : usage.steps;
}

JobTotals::JobTotals(const RunRecord& record) {
  for (const ProcessRecord& process : record.processes) {
    NodeTotals& node = nodes[process.node];
    node.host = process.host;
    node.cores = process.cores;
    node.workers = process.workers;
    node.uses_network = process.uses_network;
    for (const auto& [other, peer] : process.peers) node.peers[other].add(peer);
    add_process(node, process);
    add_process(all, process);
  }
  for (const auto& [id, node] : nodes) all.workers += node.workers;
}

double JobTotals::waiting_caused_by(uint32_t node) const {
  double waited = 0, time = 0;
  for (const auto& [id, other] : nodes) {
    if (id == node) continue;
    time += other.usage.total_seconds();
    if (other.peers.contains(node)) waited += other.peers.at(node).waited_seconds;
  }
  return NodeTotals::ratio(waited, time);
}

}  // namespace hemiola::record
