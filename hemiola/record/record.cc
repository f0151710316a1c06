#include "hemiola/unstable/record/record.h"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <tuple>
#include <utility>

namespace hemiola::record {
namespace {

constexpr double kShortestInterval = 1.0 / 8192;
constexpr size_t kCausesPerInterval = 3;

void keep_largest(std::map<uint32_t, double>& waited_for) {
  while (waited_for.size() > kCausesPerInterval) {
    waited_for.erase(std::ranges::min_element(waited_for, {}, [](auto& e) { return e.second; }));
  }
}

// Keeps the rows with the longest times, as many as the longer list has.
void add_hot_rows(std::vector<HotRow>& rows, const std::vector<HotRow>& other) {
  const size_t kept = std::max(rows.size(), other.size());
  for (const HotRow& row : other) {
    const auto same = std::ranges::find_if(rows, [&](const HotRow& known) {
      return known.key == row.key && known.table == row.table;
    });
    if (same == rows.end()) {
      rows.push_back(row);
    } else {
      same->seconds += row.seconds;
    }
  }
  std::ranges::stable_sort(rows, std::greater(), &HotRow::seconds);
  rows.resize(std::min(rows.size(), kept));
}

// Adds `later`, the next process of the same node, to `into`.
void combine(ProcessRecord& into, ProcessRecord later) {
  const double seconds = std::max(into.interval_seconds, later.interval_seconds);
  into.coarsen(seconds);
  later.coarsen(seconds);
  for (uint32_t i = 0; i < later.intervals.size(); ++i) {
    into.interval(later.first_interval + i).add(later.intervals[i]);
  }
  into.workers = std::max(into.workers, later.workers);
  into.ended = std::max(into.ended, later.ended);
  into.last_began = later.last_began;
  into.processes += later.processes;
  for (const auto& [node, peer] : later.peers) into.peers[node].add(peer);
  into.step_times.add(later.step_times);
  add_hot_rows(into.hot_rows, later.hot_rows);
  into.fetch_seconds += later.fetch_seconds;
  into.incidents.insert(into.incidents.end(), later.incidents.begin(), later.incidents.end());
  const size_t excess = std::max(into.incidents.size(), kMaxIncidents) - kMaxIncidents;
  into.incidents.erase(into.incidents.begin(), into.incidents.begin() + std::ptrdiff_t(excess));
}

// Whether `outer` includes all the processes that `inner` describes. A record can combine several
// processes of one node.
bool covers(const ProcessRecord& outer, const ProcessRecord& inner) {
  return outer.node == inner.node && outer.began <= inner.began &&
         outer.last_began >= inner.last_began;
}

}  // namespace

double WorkerUsage::total_seconds() const {
  return std::accumulate(seconds.begin(), seconds.end(), 0.0);
}

void WorkerUsage::add(const WorkerUsage& other, double factor) {
  for (size_t i = 0; i < seconds.size(); ++i) seconds[i] += factor * other.seconds[i];
  examples += factor * other.examples;
  steps += factor * other.steps;
  for (const auto& [node, time] : other.waited_for) waited_for[node] += factor * time;
}

void ProcessUsage::add(const ProcessUsage& other, double factor) {
  bytes_sent += factor * other.bytes_sent;
  messages_sent += factor * other.messages_sent;
  cpu_seconds += factor * other.cpu_seconds;
  rows_local += factor * other.rows_local;
  rows_cached += factor * other.rows_cached;
  rows_fetched += factor * other.rows_fetched;
  staleness_sum += factor * other.staleness_sum;
  staleness_count += factor * other.staleness_count;
}

void MetricPoint::add(const MetricPoint& other) {
  count += other.count;
  if (count <= 0) return;
  time += (other.time - time) * other.count / count;
  // The difference of two very large values would overflow.
  const double weight = other.count / count;
  value = value * (1 - weight) + other.value * weight;
}

void Peer::add(const Peer& other, double factor) {
  if (messages_received == 0) {
    latency = other.latency;
  } else if (other.messages_received > 0) {
    latency = std::min(latency, other.latency);
  }
  waited_seconds += factor * other.waited_seconds;
  bytes_received += factor * other.bytes_received;
  messages_received += factor * other.messages_received;
  transfer_seconds += factor * other.transfer_seconds;
  transfer_bytes += factor * other.transfer_bytes;
}

void StepTimes::add(const StepTimes& other, double factor) {
  examples += factor * other.examples;
  seconds += factor * other.seconds;
  batches += factor * other.batches;
  optimizer_steps += factor * other.optimizer_steps;
  optimizer_seconds += factor * other.optimizer_seconds;
  adding_seconds += factor * other.adding_seconds;
  copying_seconds += factor * other.copying_seconds;
  checking_seconds += factor * other.checking_seconds;
  micro_batches_per_step = std::max(micro_batches_per_step, other.micro_batches_per_step);
  if (other.micro_batches_at_once > 0) micro_batches_at_once = other.micro_batches_at_once;
  stalls += factor * other.stalls;
  longest_stall = std::max(longest_stall, other.longest_stall);
}

void Interval::add(const Interval& other) {
  workers.resize(std::max(workers.size(), other.workers.size()));
  for (size_t w = 0; w < other.workers.size(); ++w) {
    workers[w].add(other.workers[w]);
    keep_largest(workers[w].waited_for);
  }
  process.add(other.process);
  memory_bytes = std::max(memory_bytes, other.memory_bytes);
  for (const auto& [name, point] : other.metrics) {
    if (metrics.size() < kMaxMetrics || metrics.contains(name)) metrics[name].add(point);
  }
}

WorkerUsage ProcessRecord::total() const {
  WorkerUsage sum;
  for (const Interval& each : intervals) {
    for (const WorkerUsage& worker : each.workers) sum.add(worker);
  }
  sum.waited_for.clear();
  for (const auto& [other, peer] : peers) sum.waited_for[other] = peer.waited_seconds;
  return sum;
}

ProcessUsage ProcessRecord::process_total() const {
  ProcessUsage sum;
  for (const Interval& each : intervals) sum.add(each.process);
  return sum;
}

Interval& ProcessRecord::interval(uint32_t number) {
  const auto empty = [this] { return Interval{.workers = std::vector<WorkerUsage>(workers)}; };
  if (intervals.empty()) first_interval = number;
  if (number < first_interval) {
    intervals.insert(intervals.begin(), first_interval - number, empty());
    first_interval = number;
  }
  if (number - first_interval >= intervals.size()) {
    intervals.resize(number - first_interval + 1, empty());
  }
  return intervals[number - first_interval];
}

void ProcessRecord::coarsen(double seconds) {
  if (interval_seconds <= 0) interval_seconds = seconds;
  uint32_t doublings = 0;
  for (; interval_seconds < seconds; interval_seconds *= 2) ++doublings;
  if (doublings == 0) return;
  uint64_t number = first_interval;
  for (const Interval& fine : std::exchange(intervals, {})) {
    interval(static_cast<uint32_t>(number++ >> std::min(doublings, 63U))).add(fine);
  }
}

double interval_seconds_at(double time) {
  double seconds = kShortestInterval;
  while (seconds * kMaxIntervals <= time) seconds *= 2;
  return seconds;
}

double RunRecord::began() const {
  if (processes.empty()) return 0;
  return std::ranges::min_element(processes, {}, &ProcessRecord::began)->began;
}

double RunRecord::seconds() const {
  double end = 0;
  for (const ProcessRecord& process : processes) end = std::max(end, process.ended);
  return end;
}

std::vector<Incident> RunRecord::incidents() const {
  std::vector<Incident> all;
  for (const ProcessRecord& process : processes) {
    all.insert(all.end(), process.incidents.begin(), process.incidents.end());
  }
  std::ranges::stable_sort(all, {}, &Incident::time);
  return all;
}

// A resumed run begins at exactly the time at which the record ended.
RunRecord RunRecord::last_attempt() const {
  constexpr double kRounding = 2e-6;  // the record has whole microseconds
  double resumed_at = 0;
  for (const ProcessRecord& later : processes) {
    const auto ends_at_its_start = [&](const ProcessRecord& earlier) {
      return earlier.began < later.began - kRounding &&
             std::abs(earlier.ended - later.began) < kRounding;
    };
    if (later.node == 0 && std::ranges::any_of(processes, ends_at_its_start)) {
      resumed_at = std::max(resumed_at, later.began);
    }
  }
  RunRecord attempt = *this;
  if (resumed_at == 0) return attempt;
  std::erase_if(attempt.processes,
                [&](const auto& process) { return process.ended < resumed_at + kRounding; });
  return attempt;
}

void RunRecord::merge(ProcessRecord process) {
  for (const ProcessRecord& known : processes) {
    if (covers(known, process) && (known.ended >= process.ended || !covers(process, known))) return;
  }
  std::erase_if(processes, [&](const ProcessRecord& known) { return covers(process, known); });
  const uint32_t node = process.node;
  const auto order = [](const ProcessRecord& p) { return std::pair(p.node, p.began); };
  const auto place = std::ranges::upper_bound(processes, order(process), {}, order);
  processes.insert(place, std::move(process));

  const auto of_node = std::ranges::equal_range(processes, node, {}, &ProcessRecord::node);
  if (of_node.size() <= kMaxProcessesPerNode) return;
  combine(of_node[0], std::move(of_node[1]));
  processes.erase(of_node.begin() + 1);
}

}  // namespace hemiola::record
