#include "hemiola/record/page_data.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <optional>
#include <span>

#include "hemiola/record/node_totals.h"
#include "hemiola/unstable/record/diagnosis.h"

namespace hemiola::record {
namespace {

constexpr size_t kResourceIntervals = 48;  // finer curves of rates would show mostly noise
constexpr size_t kMinTimelineIntervals = 32;
constexpr size_t kMaxNodesWithLinkDetails = 32;

// Rounding keeps the JSON text short.
Json short_number(double value, int digits = 4) {
  const std::string text = fmt::format("{:.{}g}", value, digits);
  std::from_chars(text.data(), text.data() + text.size(), value);
  const bool is_whole = value >= 0 && value < 1e15 && value == std::floor(value);
  return is_whole ? Json(static_cast<uint64_t>(value)) : Json(value);
}

Json short_numbers(std::span<const double> values, int digits = 4) {
  Json::Array numbers;
  for (const double value : values) numbers.push_back(short_number(value, digits));
  return numbers;
}

// Intervals of equal length that begin at time 0 and cover the run.
struct TimeGrid {
  double seconds = 0;
  size_t size = 0;

  // Makes the finest grid within `max_intervals` that splits no interval of the record.
  TimeGrid(const RunRecord& record, size_t max_intervals)
      : seconds(interval_seconds_at(record.seconds())) {
    for (const ProcessRecord& process : record.processes) {
      seconds = std::max(seconds, process.interval_seconds);
    }
    while (seconds * static_cast<double>(max_intervals) < record.seconds()) seconds *= 2;
    size = std::max<size_t>(1, static_cast<size_t>(std::ceil(record.seconds() / seconds)));
  }

  // Calls visit(index in this grid, interval) for each interval of the process.
  template <class Visit>
  void for_each(const ProcessRecord& process, const Visit& visit) const {
    double number = process.first_interval;
    for (const Interval& interval : process.intervals) {
      const auto index = static_cast<size_t>(number++ * process.interval_seconds / seconds);
      visit(std::min(index, size - 1), interval);
    }
  }
};

using Processes = std::span<const ProcessRecord>;

std::vector<Processes> processes_by_node(const RunRecord& record) {
  std::vector<Processes> nodes;
  for (auto first = record.processes.begin(); first != record.processes.end();) {
    const auto last = std::find_if(first, record.processes.end(),
                                   [&](const ProcessRecord& p) { return p.node != first->node; });
    nodes.emplace_back(first, last);
    first = last;
  }
  return nodes;
}

struct Resources {
  double examples = 0;
  ProcessUsage usage;
  double memory_bytes = 0;  // of the largest process
};

std::vector<Resources> resources_over_time(Processes processes, const TimeGrid& grid) {
  std::vector<Resources> all(grid.size);
  for (const ProcessRecord& process : processes) {
    grid.for_each(process, [&](size_t index, const Interval& interval) {
      for (const WorkerUsage& worker : interval.workers) all[index].examples += worker.examples;
      all[index].usage.add(interval.process);
      all[index].memory_bytes = std::max(all[index].memory_bytes, interval.memory_bytes);
    });
  }
  return all;
}

Json resources_data(Processes processes, const TimeGrid& grid) {
  const std::vector<Resources> all = resources_over_time(processes, grid);
  Json::Object data;
  const auto add = [&](const char* name, const auto& get) {
    Json::Array column;
    for (const Resources& each : all) column.push_back(short_number(get(each)));
    data.emplace_back(name, std::move(column));
  };
  add("examples", [](auto& r) { return r.examples; });
  add("memory_bytes", [](auto& r) { return r.memory_bytes; });
  add("bytes_sent", [](auto& r) { return r.usage.bytes_sent; });
  add("cpu_seconds", [](auto& r) { return r.usage.cpu_seconds; });
  add("rows_local", [](auto& r) { return r.usage.rows_local; });
  add("rows_cached", [](auto& r) { return r.usage.rows_cached; });
  add("rows_fetched", [](auto& r) { return r.usage.rows_fetched; });
  add("staleness_sum", [](auto& r) { return r.usage.staleness_sum; });
  add("staleness_count", [](auto& r) { return r.usage.staleness_count; });
  return data;
}

// Each point of a curve also says how many examples and bytes the job had needed until then.
Json::Array metrics_data(const RunRecord& record) {
  const TimeGrid grid(record, kMaxIntervals);
  std::map<std::string, std::map<size_t, MetricPoint>> curves;
  for (const ProcessRecord& process : record.processes) {
    grid.for_each(process, [&](size_t index, const Interval& interval) {
      for (const auto& [name, point] : interval.metrics) curves[name][index].add(point);
    });
  }
  std::vector<double> examples_before = {0}, bytes_before = {0};
  for (const Resources& each : resources_over_time(record.processes, grid)) {
    examples_before.push_back(examples_before.back() + each.examples);
    bytes_before.push_back(bytes_before.back() + each.usage.bytes_sent);
  }
  Json::Array metrics;
  for (const auto& [name, points] : curves) {
    std::vector<double> times, values, examples, bytes;
    for (const auto& [index, point] : points) {
      const double start = static_cast<double>(index) * grid.seconds;
      const double length = std::min(grid.seconds, record.seconds() - start);
      const double part = std::clamp(NodeTotals::ratio(point.time - start, length), 0.0, 1.0);
      times.push_back(point.time);
      values.push_back(point.value);
      examples.push_back(std::lerp(examples_before[index], examples_before[index + 1], part));
      bytes.push_back(std::lerp(bytes_before[index], bytes_before[index + 1], part));
    }
    metrics.push_back(Json::Object{{"name", name},
                                   {"time", short_numbers(times, 5)},
                                   {"value", short_numbers(values, 6)},
                                   {"examples", short_numbers(examples)},
                                   {"bytes", short_numbers(bytes)}});
  }
  return metrics;
}

// Returns one row of the timeline, with a cell for each interval. `capacity` is the worker time, in
// seconds, that fills a cell. In the result, `percent` has for each activity its share of every
// interval, or null if the activity never occurs. `waited_for` has for every interval one plus the
// id of the node that caused the most waiting, or 0 if there was none.
Json timeline_row(uint32_t node, Json worker, std::span<const WorkerUsage> cells, double capacity) {
  Json::Array percent, waited_for;
  for (size_t activity = 0; activity < kActivityNames.size(); ++activity) {
    std::vector<double> shares;
    for (const WorkerUsage& cell : cells) {
      const double whole = std::max(capacity, cell.total_seconds());
      shares.push_back(std::round(100 * std::max(0.0, cell.seconds[activity]) / whole));
    }
    percent.push_back(std::ranges::max(shares) > 0 ? short_numbers(shares) : Json());
  }
  for (const WorkerUsage& cell : cells) {
    const auto longest_wait =
        std::ranges::max_element(cell.waited_for, {}, [](auto& entry) { return entry.second; });
    waited_for.emplace_back(longest_wait == cell.waited_for.end() ? 0U : longest_wait->first + 1);
  }
  Json::Object row = {{"node", node}, {"worker", std::move(worker)}};
  row.emplace_back("percent", std::move(percent));
  row.emplace_back("waited_for", std::move(waited_for));
  return row;
}

Json timeline_data(const RunRecord& record, const JobTotals& totals) {
  const bool has_row_per_worker = totals.all.workers <= kMaxWorkerRows;
  const size_t row_count = has_row_per_worker ? totals.all.workers : totals.nodes.size();
  const TimeGrid grid(record, std::clamp(kMaxTimelineCells / std::max<size_t>(row_count, 1),
                                         kMinTimelineIntervals, kMaxIntervals));
  Json::Array rows;
  for (const Processes processes : processes_by_node(record)) {
    const uint32_t workers =
        std::max(1U, std::ranges::max_element(processes, {}, &ProcessRecord::workers)->workers);
    const uint32_t workers_per_row = has_row_per_worker ? 1 : workers;
    std::vector cells(workers / workers_per_row, std::vector<WorkerUsage>(grid.size));
    for (const ProcessRecord& process : processes) {
      grid.for_each(process, [&](size_t index, const Interval& interval) {
        for (size_t w = 0; w < std::min<size_t>(workers, interval.workers.size()); ++w) {
          cells[w / workers_per_row][index].add(interval.workers[w]);
        }
      });
    }
    for (uint32_t row = 0; row < cells.size(); ++row) {
      rows.push_back(timeline_row(processes[0].node, cells.size() > 1 ? Json(row) : Json(),
                                  cells[row], grid.seconds * workers_per_row));
    }
  }
  Json::Object data = {{"interval_seconds", grid.seconds}};
  data.emplace_back("rows", std::move(rows));
  return data;
}

template <class Get>
Json peer_values(const NodeTotals& node, const Get& get) {
  Json::Array ids, values;
  for (const auto& [id, peer] : node.peers) {
    if (!(get(peer) > 0)) continue;
    ids.emplace_back(id);
    values.push_back(short_number(get(peer), 3));
  }
  return Json::Object{{"nodes", std::move(ids)}, {"values", std::move(values)}};
}

Json node_data(Processes processes, const JobTotals& totals, const TimeGrid& grid) {
  const NodeTotals& node = totals.nodes.at(processes[0].node);
  double memory_bytes = 0;
  for (const ProcessRecord& process : processes) {
    for (const Interval& in : process.intervals) {
      memory_bytes = std::max(memory_bytes, in.memory_bytes);
    }
  }
  Json::Object data = {
      {"node", processes[0].node},
      {"host", node.host},
      {"activity_seconds", short_numbers(node.usage.seconds)},
      {"examples", short_number(node.usage.examples)},
      {"speed", short_number(NodeTotals::ratio(node.step_times.examples, node.step_times.seconds))},
      {"at_once", node.step_times.micro_batches_at_once},
      {"bytes_sent", short_number(node.process.bytes_sent)},
      {"memory_bytes", short_number(memory_bytes)},
      {"waited_seconds", peer_values(node, [](const Peer& p) { return p.waited_seconds; })},
      {"bytes_received", peer_values(node, [](const Peer& p) { return p.bytes_received; })}};
  if (totals.nodes.size() <= kMaxNodesWithLinkDetails) {
    data.emplace_back("latency", peer_values(node, [](const Peer& p) { return p.latency; }));
    data.emplace_back("link_rate", peer_values(node, [](const Peer& p) {
                        return NodeTotals::ratio(p.transfer_bytes, p.transfer_seconds);
                      }));
  }
  if (totals.nodes.size() <= kMaxNodesWithCurves) {
    data.emplace_back("resources", resources_data(processes, grid));
  }
  return data;
}

Json settings_data(const RunFacts& facts) {
  Json::Array settings;
  for (const auto& [key, value] : facts.settings) {
    const bool is_written = std::ranges::count(facts.written_settings, key) > 0;
    settings.push_back(Json::Object{{"key", key}, {"value", value}, {"is_written", is_written}});
  }
  return settings;
}

Json::Object overview_data(const ReportedRun& run, const JobTotals& totals) {
  const RunFacts& facts = run.record.facts;
  Json::Array metrics = metrics_data(run.record);
  Json steps;
  const auto counted = std::ranges::find_if(
      metrics, [](const Json& metric) { return *metric.find("name") == Json(kStepsDone); });
  if (counted != metrics.end()) {
    steps = std::move(*counted);
    metrics.erase(counted);
  }
  Json::Array final_metrics;
  for (const auto& [name, value] : facts.final_metrics) {
    final_metrics.push_back(Json::Object{{"name", name}, {"value", value}});
  }
  return {{"name", run.name},
          {"job", facts.job},
          {"model", facts.model},
          {"scheme", facts.scheme},
          {"simulated", facts.simulated},
          {"state", state_of(run)},
          {"is_alive", run.is_alive},
          {"failure", facts.failure},
          {"started_at", facts.started_at},
          {"seconds", run.record.seconds()},
          {"epochs", facts.epochs},
          {"rows_lost", facts.rows_lost},
          {"node_count", uint64_t{totals.nodes.size()}},
          {"worker_count", totals.all.workers},
          {"examples", short_number(totals.all.usage.examples)},
          {"bytes_sent", short_number(totals.all.process.bytes_sent)},
          {"activity_seconds", short_numbers(totals.all.usage.seconds)},
          {"final_metrics", std::move(final_metrics)},
          {"diagnosis", to_json(diagnose(run.record))},
          {"metrics", std::move(metrics)},
          {"steps", std::move(steps)},
          {"settings", settings_data(facts)}};
}

// A node that failed before it had sent any of its record must still have a row. Returns a copy of
// the record with an empty process for each such node, or nothing if there is none.
std::optional<RunRecord> with_unrecorded_nodes(const RunRecord& record) {
  std::optional<RunRecord> completed;
  for (const Incident& incident : record.incidents()) {
    if (incident.kind == Incident::Kind::checkpoint ||
        std::ranges::binary_search(record.processes, incident.node, {}, &ProcessRecord::node)) {
      continue;
    }
    if (!completed) completed = record;
    completed->merge({.node = incident.node});
  }
  return completed;
}

}  // namespace

Json comparison_data(const ReportedRun& run) {
  const std::optional<RunRecord> completed = with_unrecorded_nodes(run.record);
  return overview_data(run, JobTotals(completed ? *completed : run.record));
}

Json report_data(const ReportedRun& run) {
  const std::optional<RunRecord> completed = with_unrecorded_nodes(run.record);
  const RunRecord& record = completed ? *completed : run.record;
  const JobTotals totals(record);
  const TimeGrid grid(record, kResourceIntervals);
  Json::Array nodes, incidents, tables;
  for (const Processes processes : processes_by_node(record)) {
    nodes.push_back(node_data(processes, totals, grid));
  }
  for (const Incident& incident : record.incidents()) {
    incidents.push_back(Json::Object{{"kind", kIncidentNames[static_cast<size_t>(incident.kind)]},
                                     {"time", incident.time},
                                     {"node", incident.node}});
  }
  for (const TableFacts& table : record.facts.tables) {
    tables.push_back(Json::Object{{"name", table.name}, {"rows", table.rows}, {"dim", table.dim}});
  }
  Json::Object data = overview_data(run, totals);
  data.emplace_back("nodes", std::move(nodes));
  data.emplace_back("incidents", std::move(incidents));
  data.emplace_back("tables", std::move(tables));
  data.emplace_back("timeline", timeline_data(record, totals));
  data.emplace_back("resource_interval_seconds", grid.seconds);
  data.emplace_back("resources", resources_data(record.processes, grid));
  return data;
}

}  // namespace hemiola::record
