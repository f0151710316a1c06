#include "hemiola/record/process_recorder.h"

#include <algorithm>
#include <cmath>
#include <ranges>

namespace hemiola::record {
namespace {

constexpr size_t kRememberedSuspensions = 64;
constexpr size_t kLongestMetricName = 100;
constexpr double kRoundingMargin = 1e-6;  // seconds

// Whole microseconds have a short text in JSON.
double in_whole_microseconds(double time) { return std::round(std::max(time, 0.0) * 1e6) / 1e6; }

}  // namespace

void ProcessRecorder::begin(double time) {
  process_.began = process_.last_began = process_.ended = in_whole_microseconds(time);
  process_.interval_seconds = interval_seconds_at(process_.ended);
}

void ProcessRecorder::advance(double time) {
  process_.ended = std::max(process_.ended, in_whole_microseconds(time));
  const double seconds = interval_seconds_at(process_.ended);
  if (seconds <= process_.interval_seconds) return;
  process_.coarsen(seconds);
  changes_.first_interval = 0;
}

template <class AddPart>
void ProcessRecorder::spread(TimeRange range, const AddPart& add_part) {
  const double begin = std::clamp(range.begin, process_.began, process_.ended);
  const double end = std::clamp(range.end, begin, process_.ended);
  const double length = process_.interval_seconds;
  const auto first = static_cast<uint32_t>(begin / length);
  changes_.first_interval = std::min(changes_.first_interval, first);
  if (end == begin) return add_part(process_.interval(first), TimeRange{begin, end}, 1.0);
  for (uint32_t number = first; number * length < end; ++number) {
    const TimeRange part{std::max(begin, number * length), std::min(end, (number + 1) * length)};
    add_part(process_.interval(number), part, (part.end - part.begin) / (end - begin));
  }
}

void ProcessRecorder::add_suspension(TimeRange range) {
  if (suspensions_.size() == kRememberedSuspensions) suspensions_.pop_front();
  suspensions_.push_back(range);
}

double ProcessRecorder::suspended_share(TimeRange range) const {
  double seconds = 0;
  for (auto at = suspensions_.rbegin(); at != suspensions_.rend() && at->end > range.begin; ++at) {
    seconds += std::max(0.0, std::min(range.end, at->end) - std::max(range.begin, at->begin));
  }
  return seconds > 0 ? seconds / (range.end - range.begin) : 0;
}

void ProcessRecorder::add(TimeRange range, size_t worker, const WorkerUsage& usage) {
  spread(range, [&](Interval& interval, TimeRange part, double share) {
    const double suspended = share * suspended_share(part);
    WorkerUsage& sum = interval.workers[worker];
    sum.add(usage, share - suspended);
    sum[Activity::stalled] += suspended * usage.total_seconds();
    sum.examples += suspended * usage.examples;
    sum.steps += suspended * usage.steps;
    for (const auto& [node, seconds] : usage.waited_for) {
      process_.peers[node].waited_seconds += (share - suspended) * seconds;
    }
  });
}

void ProcessRecorder::add(TimeRange range, const ProcessUsage& usage, double memory_bytes) {
  spread(range, [&](Interval& interval, TimeRange, double share) {
    interval.process.add(usage, share);
    interval.memory_bytes = std::max(interval.memory_bytes, memory_bytes);
  });
}

void ProcessRecorder::add_metric(const std::string& name, double time, double value,
                                 size_t most_names) {
  const std::string key = name.substr(0, kLongestMetricName);
  if (!std::isfinite(value)) return;
  if (metric_names_.size() >= most_names && !metric_names_.contains(key)) return;
  metric_names_.insert(key);
  spread({time, time}, [&](Interval& interval, TimeRange moment, double) {
    interval.metrics[key].add({moment.begin, value, 1});
  });
}

void ProcessRecorder::end_pause(double time) {
  for (Incident& incident : process_.incidents) {
    const bool was_paused = incident.time + incident.pause_seconds > last_pause_ended_ &&
                            incident.time + incident.pause_seconds <= time;
    if (!incident.changes_membership() || !was_paused) continue;
    incident.pause_seconds = time - incident.time;
    changes_.incidents = true;
  }
  last_pause_ended_ = std::max(last_pause_ended_, time + kRoundingMargin);
}

void ProcessRecorder::add_to_pause_of_join(TimeRange lost) {
  const auto latest_first = process_.incidents | std::views::reverse;
  const auto join = std::ranges::find(latest_first, Incident::Kind::joined, &Incident::kind);
  if (join == latest_first.end()) return;
  for (Incident& incident : process_.incidents) {  // one change may have several
    if (incident.changes_membership() && incident.time == join->time)
      incident.pause_seconds += lost.end - lost.begin;
  }
  last_pause_ended_ =
      std::max({last_pause_ended_, lost.end, join->time + join->pause_seconds + kRoundingMargin});
  changes_.incidents = true;
}

void ProcessRecorder::add_pause(TimeRange pause, bool has_averaged) {
  for (Incident& incident : process_.incidents) {
    if (!incident.changes_membership() || incident.time > pause.end) continue;
    if (incident.time >= pause.begin) {
      incident.time = pause.begin;
      incident.pause_seconds = pause.end - pause.begin;
    } else if (has_averaged && incident.time >= last_mean_ended_) {
      incident.pause_seconds += pause.end - pause.begin;
    } else {
      continue;
    }
    changes_.incidents = true;
  }
  last_pause_ended_ = std::max(last_pause_ended_, pause.end + kRoundingMargin);
  if (has_averaged) last_mean_ended_ = pause.end;
}

// Checkpoints are dropped first, because a long run has many, and failures matter more.
void ProcessRecorder::add_incident(Incident incident) {
  if (incident.changes_membership() && incident.time < last_pause_ended_) {
    const double end = incident.time + incident.pause_seconds;
    incident.time = std::min(last_pause_ended_, end);
    incident.pause_seconds = end - incident.time;
  }
  std::vector<Incident>& incidents = process_.incidents;
  incidents.push_back(incident);
  changes_.incidents = true;
  if (incidents.size() <= kMaxIncidents) return;
  const auto checkpoint = std::ranges::find(incidents, Incident::Kind::checkpoint, &Incident::kind);
  incidents.erase(checkpoint == incidents.end() ? incidents.begin() : checkpoint);
}

}  // namespace hemiola::record
