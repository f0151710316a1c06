#include "cli/recorded_cost.h"

#include <algorithm>
#include <vector>

#include "hemiola/error.h"
#include "hemiola/unstable/record/record.h"
#include "hemiola/unstable/storage/run_folder.h"

namespace hemiola {
namespace {

bool affects_cost(const std::string& key) {
  return key.starts_with("model.") || key == "train.optimizer" || key == "data.kind" ||
         key == "data.generator" || key == "data.train";
}

bool has_same_cost(const record::RunFacts& run, const Job& job) {
  if (run.simulated || (run.nodes > 1) != (job.engine.nodes() > 1)) return false;
  return std::ranges::all_of(job.engine.values(), [&](const auto& setting) {
    const auto& [key, value] = setting;
    if (!affects_cost(key)) return true;
    const auto recorded = run.settings.find(key);
    return recorded != run.settings.end() && job.engine.same_value(key, recorded->second, value);
  });
}

// Takes the median over the processes, because --slow-node may have slowed one of them down.
// Returns 0 if no step was recorded.
double median_ns_per_example(const record::RunRecord& run) {
  std::vector<double> costs;
  for (const record::ProcessRecord& process : run.processes) {
    const record::StepTimes& times = process.step_times;
    if (times.examples > 0) costs.push_back(1e9 * times.seconds / times.examples);
  }
  std::ranges::sort(costs);
  return costs.empty() ? 0 : costs[(costs.size() - 1) / 2];
}

}  // namespace

std::optional<RecordedCost> recorded_cost(const Job& job, const std::string& runs) {
  for (const std::string& folder : runs_in(runs)) {
    try {
      const record::RunRecord run = record::read_record(folder);
      const double cost = median_ns_per_example(run);
      if (cost > 0 && has_same_cost(run.facts, job)) return RecordedCost{cost, folder};
    } catch (const Error&) {  // this run has no valid record, but an older run may have one
    }
  }
  return std::nullopt;
}

}  // namespace hemiola
