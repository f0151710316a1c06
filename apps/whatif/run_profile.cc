#include "whatif/run_profile.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <map>
#include <numeric>

#include "hemiola/error.h"

namespace hemiola::whatif {
namespace {

using record::Activity;
using record::ProcessRecord;
using record::RunRecord;

constexpr double kSteadyFrom = 0.15, kSteadyTo = 0.9;  // shares of the examples
constexpr double kMinRecordedSteps = 4;
constexpr double kMinPresenceShare = 0.95;  // for RunProfile::had_all_nodes
// Up to this number of steps, the record has the duration of every one.
constexpr double kFullySampledSteps = 63;
constexpr double kAssumedSparseRows = 1e7;

struct TimeSpan {
  double begin = 0, end = 0;
};

// What some processes have done in a span of time.
struct Usage {
  record::WorkerUsage workers;
  record::ProcessUsage processes;

  void add(const ProcessRecord& process, TimeSpan span) {
    const double length = process.interval_seconds;
    for (size_t i = 0; i < process.intervals.size(); ++i) {
      const double begin = static_cast<double>(process.first_interval + i) * length;
      const double overlap = std::min(span.end, begin + length) - std::max(span.begin, begin);
      if (overlap <= 0) continue;
      for (const auto& worker : process.intervals[i].workers) workers.add(worker, overlap / length);
      processes.add(process.intervals[i].process, overlap / length);
    }
  }
  double busy_seconds() const { return workers[Activity::computing] + workers[Activity::stalled]; }
};

constexpr TimeSpan kWholeRun{0, HUGE_VAL};

Usage usage_in(const RunRecord& run, TimeSpan span) {
  Usage usage;
  for (const ProcessRecord& process : run.processes) usage.add(process, span);
  return usage;
}

// Returns the time at which the job had computed this number of steps.
double time_of_step(const RunRecord& run, double steps) {
  TimeSpan bounds{0, run.seconds()};
  for (int bisection = 0; bisection < 24; ++bisection) {
    const double middle = (bounds.begin + bounds.end) / 2;
    (usage_in(run, {0, middle}).workers.steps < steps ? bounds.begin : bounds.end) = middle;
  }
  return bounds.end;
}

// A job alternates between computing and communicating, in cycles of `steps_in_cycle` steps of all
// workers together. The span has a whole number of cycles, so that it contains both activities in
// their true proportions.
TimeSpan steady_part(const RunRecord& run, double steps_in_cycle, bool had_fixed_nodes) {
  // If the run has not ended gracefully, the record lacks the other nodes' last measurements,
  // which have not reached the leader.
  const double known_until =
      had_fixed_nodes ? std::ranges::min_element(run.processes, {}, &ProcessRecord::ended)->ended
                      : run.seconds();
  const double steps = usage_in(run, {0, known_until}).workers.steps;
  const double cycles = steps / steps_in_cycle;
  const double first = std::floor(kSteadyFrom * cycles) + 0.5;
  const double count = std::floor(kSteadyTo * cycles - first);
  if (count < 1) return {run.began(), time_of_step(run, 0.999 * steps)};
  return {time_of_step(run, first * steps_in_cycle),
          time_of_step(run, (first + count) * steps_in_cycle)};
}

// What the successive processes of one node have done.
struct NodeHistory {
  Usage whole, steady;
  record::StepTimes times;
};

std::vector<NodeHistory> histories_of(const RunRecord& run, TimeSpan steady) {
  std::map<uint32_t, NodeHistory> by_node;
  for (const ProcessRecord& process : run.processes) {
    NodeHistory& node = by_node[process.node];
    node.whole.add(process, kWholeRun);
    node.steady.add(process, steady);
    node.times.add(process.step_times);
  }
  std::vector<NodeHistory> histories;
  for (auto& [node, history] : by_node) histories.push_back(std::move(history));
  return histories;
}

// Returns a step time of 0 if the node has made no step.
NodeSpeed speed_of(const NodeHistory& node, double examples_per_step) {
  const record::StepTimes& times = node.times;
  const double steps = node.whole.workers.steps;
  std::vector<double> samples = times.samples;
  if (samples.size() > 2) samples.erase(samples.begin());  // the first step warms up
  const double sum = std::accumulate(samples.begin(), samples.end(), 0.0);
  if (!(sum > 0 && times.seconds > 0 && steps > 0)) return {};
  const double mean = sum / static_cast<double>(samples.size());
  NodeSpeed speed{.step_seconds = mean * examples_per_step, .variation = std::move(samples)};
  for (double& sample : speed.variation) sample = std::max(sample, 0.0) / mean;
  // Older records have no `batches`.
  const double batches = std::max(times.batches, times.optimizer_steps);
  // The optimizer steps that were not timed are assumed to take as long as the others.
  const double in_optimizer =
      times.optimizer_steps > 0 ? times.optimizer_seconds * batches / times.optimizer_steps : 0;
  // In a local step without a micro-batch, the optimizer has nothing to do.
  if (batches > 0) speed.optimizer_seconds = in_optimizer / std::min(batches, steps);
  if (node.steady.workers.steps > kFullySampledSteps && node.steady.workers.examples > 0) {
    const double optimizer = in_optimizer * node.steady.workers.steps / steps;
    const double busy = node.steady.busy_seconds();
    speed.step_seconds =
        std::max(busy - optimizer, busy / 100) / node.steady.workers.examples * examples_per_step;
  }
  return speed;
}

std::vector<NodeSpeed> speeds_of(const std::vector<NodeHistory>& nodes, double examples_per_step) {
  std::vector<NodeSpeed> speeds;
  for (const NodeHistory& node : nodes) speeds.push_back(speed_of(node, examples_per_step));
  const NodeSpeed slowest = std::ranges::max(speeds, {}, &NodeSpeed::step_seconds);
  if (!(slowest.step_seconds > 0)) throw Error("its record has no step times");
  for (NodeSpeed& speed : speeds) {
    if (!(speed.step_seconds > 0)) speed = slowest;
  }
  return speeds;
}

std::optional<Link> link_of(const RunRecord& run) {
  double latencies = 0, links = 0, bytes = 0, seconds = 0;
  for (const ProcessRecord& process : run.processes) {
    for (const auto& [node, peer] : process.peers) {
      if (peer.messages_received == 0) continue;
      latencies += peer.latency;
      ++links;
    }
    if (!process.uses_network) continue;
    bytes += process.transfer_bytes;
    seconds += process.transfer_seconds;
  }
  if (links == 0) return std::nullopt;
  return Link{seconds > 0 ? bytes / seconds : 0, latencies / links};
}

std::string setting_of(const record::RunFacts& facts, const std::string& key) {
  const auto found = facts.settings.find(key);
  return found == facts.settings.end() ? "" : found->second;
}

Scheme scheme_of(const record::RunFacts& facts) {
  if (facts.scheme == kExact) return {facts.scheme};
  if (facts.scheme.starts_with(kExact))
    return {std::string(kExact), {"sync.compress=" + setting_of(facts, "sync.compress")}};
  Scheme scheme{setting_of(facts, "sync.scheme")};
  for (const std::string& key : facts.written_settings) {
    // The replay has other tables than the job, and no warm start.
    const bool applies = key.starts_with("sync.") && key != "sync.scheme" &&
                         !key.starts_with("sync.tables") && !key.starts_with("sync.placements") &&
                         !key.starts_with("sync.warm_start");
    if (applies) scheme.settings.push_back(key + "=" + setting_of(facts, key));
  }
  return scheme;
}

TableTraffic traffic_of(const record::RunFacts& facts, const Usage& whole) {
  TableTraffic traffic;
  double values = 0;
  for (const record::TableFacts& table : facts.tables) {
    const double rows = table.rows > 0 ? static_cast<double>(table.rows) : kAssumedSparseRows;
    traffic.rows += rows;
    values += rows * table.dim;
  }
  if (values == 0) return {};
  traffic.dim = values / traffic.rows;
  const record::ProcessUsage& reads = whole.processes;
  traffic.rows_per_step =
      (reads.rows_local + reads.rows_cached + reads.rows_fetched) / whole.workers.steps;
  return traffic;
}

// In exact steps a micro-batch may be computed twice, and then only one computation counts.
double share_of_steps_that_count(const RunRecord& run, const RunProfile& profile, double steps) {
  if (profile.scheme.name != kExact) return 1;
  double batches = 0;
  for (const NodeHistory& node : histories_of(run, {})) {
    batches = std::max(batches, node.times.batches);
  }
  if (batches == 0) return 1;  // older records do not count them
  return std::min(1.0, batches * profile.micro_batches / steps);
}

void describe_job(const RunRecord& run, const Usage& whole, RunProfile& profile) {
  const record::RunFacts& facts = run.facts;
  profile.scheme = scheme_of(facts);
  const bool rotates =
      facts.scheme.contains("rotate") || setting_of(facts, "sync.placement") == "rotate";
  profile.scheme_is_replayable = !rotates && profile.scheme.name != "merge";
  profile.ends_on_failure = setting_of(facts, "cluster.on_loss") == "end" && facts.nodes > 1;
  profile.had_fixed_nodes = std::ranges::all_of(run.incidents(), [](const auto& incident) {
    return incident.kind == record::Incident::Kind::checkpoint;
  });
  double blocks = 0;
  for (const ProcessRecord& process : run.processes) {
    blocks += process.step_times.blocks;
    profile.workers = std::max(profile.workers, process.workers);
    const double in_batch = std::max(process.step_times.micro_batches_per_step, 0.0);
    if (!(in_batch <= kMaxMicroBatches)) {
      throw Error(fmt::format(
          "its record has {:g} micro-batches in a batch, but a replay can simulate at most {}",
          in_batch, kMaxMicroBatches));
    }
    profile.micro_batches = std::max(profile.micro_batches, static_cast<uint32_t>(in_batch));
  }
  profile.examples_per_step = whole.workers.examples / whole.workers.steps;
  if (blocks >= 1) profile.steps_per_block = std::max(whole.workers.steps / blocks, 1.0);
  profile.epochs = facts.epochs;
  profile.dense_values = facts.dense_values;
  if (facts.sums_in_float32) profile.precision = SumPrecision::float32;
  // Rotation hands out whole partitions, so its reads are not those of single rows.
  if (!rotates) profile.tables = traffic_of(facts, whole);
}

}  // namespace

uint32_t Scheme::period() const {
  for (const std::string_view periodic : {"local(", "outer(", "diloco(", "gossip("}) {
    if (!name.starts_with(periodic)) continue;
    return static_cast<uint32_t>(std::max(std::atoi(name.c_str() + periodic.size()), 1));
  }
  return 1;
}

const NodeSpeed& RunProfile::typical_node() const {
  std::vector<const NodeSpeed*> sorted;
  for (const NodeSpeed& node : nodes) sorted.push_back(&node);
  std::ranges::stable_sort(sorted, {}, &NodeSpeed::step_seconds);
  return *sorted[(sorted.size() - 1) / 2];
}

RunProfile profile_of(const RunRecord& record) {
  const RunRecord run = record.last_attempt();
  const Usage whole = usage_in(run, kWholeRun);
  const double steps = whole.workers.steps;
  if (!(steps >= kMinRecordedSteps && whole.workers.examples > 0)) {
    throw Error("it has made too few training steps; let it train for longer");
  }
  RunProfile profile;
  describe_job(run, whole, profile);
  const double counted_share = share_of_steps_that_count(run, profile, steps);
  const double in_batch = profile.micro_batches > 0
                              ? profile.micro_batches
                              : static_cast<double>(run.facts.nodes) * profile.workers;
  if (profile.epochs > 0) profile.steps_per_epoch = steps * counted_share / profile.epochs;
  const double steps_in_cycle = profile.has_measured_epoch_ends()
                                    ? profile.steps_per_epoch
                                    : in_batch * profile.scheme.period();
  const TimeSpan span = steady_part(run, steps_in_cycle / counted_share, profile.had_fixed_nodes);
  profile.nodes = speeds_of(histories_of(run, span), profile.examples_per_step);
  profile.link = link_of(run);

  const Usage steady = usage_in(run, span);
  const auto workers = static_cast<double>(profile.nodes.size() * profile.workers);
  profile.had_all_nodes =
      profile.had_fixed_nodes ||
      steady.workers.total_seconds() >= kMinPresenceShare * workers * (span.end - span.begin);
  const double training = steady.busy_seconds() + steady.workers[Activity::communicating] +
                          steady.workers[Activity::waiting];
  const double seconds = (span.end - span.begin) * training / steady.workers.total_seconds();
  const double examples = steady.workers.examples * counted_share;
  if (!(seconds > 0 && examples > 0)) throw Error("its record has no time spent in training");
  profile.measured = {.examples_per_second = examples / seconds,
                      .computing_share = steady.busy_seconds() / training,
                      .bytes_per_example = steady.processes.bytes_sent / examples};
  if (whole.processes.cpu_seconds > 0 && whole.processes.bytes_sent > 0) {
    profile.max_ns_per_byte = 1e9 * whole.processes.cpu_seconds / (2 * whole.processes.bytes_sent);
  }
  return profile;
}

}  // namespace hemiola::whatif
