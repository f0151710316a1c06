// Builds the record of this process (record.h). Each measurement is spread evenly over the
// intervals that it overlaps. Times are seconds since training first began, also in a resumed run.
#pragma once

#include <deque>
#include <set>
#include <string>
#include <utility>

#include "hemiola/unstable/record/record.h"

namespace hemiola::record {

class ProcessRecorder {
 public:
  struct TimeRange {
    double begin = 0, end = 0;
  };
  // What has changed since the last call of take_changes().
  struct Changes {
    uint32_t first_interval = UINT32_MAX;  // the earliest that has changed; UINT32_MAX: none
    bool incidents = false;
  };

  explicit ProcessRecorder(ProcessRecord process) : process_(std::move(process)) {}

  bool has_begun() const { return process_.interval_seconds > 0; }
  void begin(double time);
  // Extends the record to `time`. add() and add_metric() clamp later times to the record's end.
  void advance(double time);

  // add() counts the workers' time in this range as Activity::stalled, so call this first.
  void add_suspension(TimeRange range);
  // Each interval keeps the largest `memory_bytes`.
  void add(TimeRange range, size_t worker, const WorkerUsage& usage);
  void add(TimeRange range, const ProcessUsage& usage, double memory_bytes = 0);
  // Ignores values that are not finite, and new names beyond `most_names`.
  void add_metric(const std::string& name, double time, double value,
                  size_t most_names = kMaxMetrics);
  void add_incident(Incident incident);
  // A membership change within the pause is the reason for all of it. One since the last mean of
  // the replicas is the reason for this one.
  void add_pause(TimeRange pause, bool has_averaged);
  void add_to_pause_of_join(TimeRange lost);
  // Sets `pause_seconds` of the incidents since the last call, other than checkpoints.
  void end_pause(double time);

  Changes take_changes() { return std::exchange(changes_, {}); }
  ProcessRecord& process() { return process_; }

 private:
  // Calls add_part(interval, overlap, its share of the range) for each interval that is overlapped.
  template <class AddPart>
  void spread(TimeRange range, const AddPart& add_part);
  double suspended_share(TimeRange range) const;

  ProcessRecord process_;
  Changes changes_;
  double last_mean_ended_ = 0;
  double last_pause_ended_ = 0;        // the time before is counted already
  std::deque<TimeRange> suspensions_;  // the latest 64
  std::set<std::string> metric_names_;
};

}  // namespace hemiola::record
