// Builds the *record* of this process: a timeline of how its workers (training threads) spent their
// time, what it sent, which values the training metrics had, and which *incidents* occurred. An
// incident is a checkpoint, or a node that fails, leaves or joins. The *leader*, the process that
// coordinates the job, collects the records of all processes, so that the performance of the run
// can be analysed (record.h).
//
// The record divides time into intervals of equal length. A measurement covers a span of time that
// need not fit these intervals, so it is spread evenly over the intervals that it overlaps. All
// times are seconds since training first began, and a run that resumes from a checkpoint continues
// this time axis. The class remembers the earliest interval that has changed, so that only the new
// part has to be sent to the leader.
#pragma once

#include <deque>
#include <set>
#include <string>
#include <utility>

#include "hemiola/record/record.h"

namespace hemiola::record {

class ProcessRecorder {
 public:
  struct TimeRange {
    double begin = 0, end = 0;
  };
  // What has changed since the last call of take_changes().
  struct Changes {
    uint32_t first_interval = UINT32_MAX;  // the earliest that has changed; UINT32_MAX: none
    bool incidents = false;                // whether the list of incidents has changed
  };

  // `process` has the fields that describe the process, such as its node.
  explicit ProcessRecorder(ProcessRecord process) : process_(std::move(process)) {}

  bool has_begun() const { return process_.interval_seconds > 0; }
  void begin(double time);  // starts the record at `time`
  // Extends the record to `time`. add() and add_metric() clamp later times to the record's end.
  void advance(double time);

  // Notes that the whole process was suspended (did not run) in this range. add() then counts the
  // workers' time in it as Activity::stalled, whatever activity was measured, so call this first.
  void add_suspension(TimeRange range);
  // These add the measurements for `range` of one worker, such as its time per activity, or of the
  // whole process, such as the bytes sent. `memory_bytes` is the resident size of the process; each
  // interval keeps the largest.
  void add(TimeRange range, size_t worker, const WorkerUsage& usage);
  void add(TimeRange range, const ProcessUsage& usage, double memory_bytes = 0);
  // Adds a value of a metric, such as the loss. Ignores values that are not finite, and new metrics
  // if the record already has `most_names` different ones.
  void add_metric(const std::string& name, double time, double value,
                  size_t most_names = kMaxMetrics);
  void add_incident(const Incident& incident);
  // Notes that the workers train again at `time`, after a change of the set of nodes has paused
  // them. For each incident since the last call, other than a checkpoint, this sets `pause_seconds`
  // to the time from the incident until `time`.
  void end_pause(double time);

  Changes take_changes() { return std::exchange(changes_, {}); }
  ProcessRecord& process() { return process_; }

 private:
  // Calls add_part(interval, part, share) for each interval that `range` overlaps, with the part of
  // the range that is in it and the share of the range that this part is.
  template <class AddPart>
  void spread(TimeRange range, const AddPart& add_part);
  // The fraction of `range` during which the process was suspended.
  double suspended_share(TimeRange range) const;

  ProcessRecord process_;
  Changes changes_;
  double last_pause_ended_ = 0;
  std::deque<TimeRange> suspensions_;  // the latest 64
  std::set<std::string> metric_names_;
};

}  // namespace hemiola::record
