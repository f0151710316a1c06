#include "hemiola/record/live_diagnosis.h"

#include <algorithm>

#include "hemiola/record/node_totals.h"

namespace hemiola::record {
namespace {

constexpr double kPeriodSeconds = 5;
// A period has this many steps for each node, and a process is not judged by as many first steps.
constexpr double kStepsOfPeriod = 20;
// Shares of the time: of the others for one node, and of every node for messages.
constexpr double kCostlyWaiting = 0.2, kCostlyBlocking = 0.5;

// The totals of what the processes have done since `earlier`, if they had warmed up by then.
RunRecord period_since(const RunRecord& earlier, const RunRecord& run) {
  RunRecord period{run.facts};
  for (const ProcessRecord& before : earlier.processes) {
    const auto now = std::ranges::find_if(run.processes, [&](const ProcessRecord& p) {
      return p.node == before.node && p.began == before.began && p.ended > before.ended;
    });
    if (now == run.processes.end() || before.total().steps < kStepsOfPeriod) continue;
    Interval all{{now->total()}, now->process_total()};
    all.workers[0].add(before.total(), -1);
    all.process.add(before.process_total(), -1);
    ProcessRecord& process = period.processes.emplace_back(*now);
    process.began = before.ended;
    process.intervals = {std::move(all)};
    for (const auto& [node, peer] : before.peers) process.peers[node].add(peer, -1);
    process.step_times.add(before.step_times, -1);
    process.hot_rows.clear();  // these are estimates, whose differences mean nothing
  }
  return period;
}

bool deserves_advice(const Finding& finding, const RunRecord& period) {
  const JobTotals job(period);
  if (job.nodes.size() < 2) return false;
  if (finding.cause == Bottleneck::slow_node || finding.cause == Bottleneck::stalls) {
    // With micro-batches the leader judges the machines itself (cluster/standbys), and a stall may
    // be a compilation, or an evaluation between two steps.
    return !period.facts.micro_batches && finding.node &&
           job.waiting_caused_by(*finding.node) >= kCostlyWaiting;
  }
  // A node for which the others wait is not blocked itself.
  const auto is_blocked = [](const auto& entry) {
    return entry.second.blocked_share() >= kCostlyBlocking;
  };
  return (finding.cause == Bottleneck::slow_link || finding.cause == Bottleneck::small_steps) &&
         std::ranges::all_of(job.nodes, is_blocked);
}

}  // namespace

std::optional<Finding> LiveDiagnosis::observe(RunRecord run) {
  if (!earlier_.processes.empty() && run.seconds() - earlier_.seconds() < kPeriodSeconds)
    return std::nullopt;
  const RunRecord period = period_since(earlier_, run);
  const JobTotals job(period);
  if (job.all.usage.steps < kStepsOfPeriod * static_cast<double>(job.nodes.size()))
    return std::nullopt;
  earlier_ = std::move(run);
  const Finding finding = diagnose(period).findings[0];
  const Subject subject{finding.cause, finding.node};
  const auto previous = std::exchange(
      previous_, deserves_advice(finding, period) ? std::optional(subject) : std::nullopt);
  if (!previous_ || previous_ != previous || !reported_.insert(subject).second) return std::nullopt;
  return finding;
}

}  // namespace hemiola::record
