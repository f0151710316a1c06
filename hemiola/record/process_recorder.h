// Builds the record of this process from measurements.
//
// A measurement covers a span of time that need not fit the record's intervals, so it is spread
// evenly over the intervals that it overlaps. All times are seconds on the record's time axis. The
// class remembers the earliest interval that has changed, so that only the new part has to be sent
// to the leader.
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
    uint32_t first_interval = UINT32_MAX;
    bool incidents = false;
  };

  // `process` has the fields that describe the process, such as its node.
  explicit ProcessRecorder(ProcessRecord process) : process_(std::move(process)) {}

  bool has_begun() const { return process_.interval_seconds > 0; }
  void begin(double time);
  // Extends the record to `time`. The following methods cut off what is later than that.
  void advance(double time);

  // Whatever workers seem to have done in this range, they were stalled. Call it before add().
  void add_suspension(TimeRange range);
  void add(TimeRange range, size_t worker, const WorkerUsage& usage);
  void add(TimeRange range, const ProcessUsage& usage, double memory_bytes = 0);
  // Ignores values that are not finite, and new names if there are kMaxMetrics already.
  // A new name is ignored if there are `most_names` already.
  void add_metric(const std::string& name, double time, double value,
                  size_t most_names = kMaxMetrics);
  void add_incident(const Incident& incident);
  // The workers train again, which ends the pause of the incidents since the last call.
  void end_pause(double time);

  Changes take_changes() { return std::exchange(changes_, {}); }
  ProcessRecord& process() { return process_; }

 private:
  // Calls add_part(interval, part, share) for each interval that `range` overlaps, with the part of
  // the range that is in it and the share of the range that this part is.
  template <class AddPart>
  void spread(TimeRange range, const AddPart& add_part);
  double suspended_share(TimeRange range) const;

  ProcessRecord process_;
  Changes changes_;
  double last_pause_ended_ = 0;
  std::deque<TimeRange> suspensions_;  // the latest ones
  std::set<std::string> metric_names_;
};

}  // namespace hemiola::record
