// Holds one node's part of a run's record, and the parts that it has collected from others. It puts
// the measurements of the workers' meters, the message tracer and the RunEvents on the shared time
// axis. state_machine.h decides when that happens.
#pragma once

#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/events.h"
#include "hemiola/record/message_tracer.h"
#include "hemiola/record/process_recorder.h"
#include "hemiola/record/shared_clock.h"
#include "hemiola/record/worker_meter.h"

namespace hemiola::record {

struct ProcessResources {
  double cpu_seconds = 0;  // since any fixed moment
  double memory_bytes = 0;
};

// Thread safety: the methods from meter() to other_processes() are thread-safe, as are the meters.
// All others belong to the node's event loop, or to one other thread once that loop has ended.
class NodeRecorder {
 public:
  struct Options {
    // Identifies the process, and has no measurements yet.
    ProcessRecord process;
    std::function<Instant()> now;                      // the clock of the node's event loop
    std::function<ProcessResources()> resources = {};  // empty in simulations
  };

  explicit NodeRecorder(Options options);

  // Any thread may call the following methods.

  WorkerMeter& meter(size_t worker) { return meters_[worker]; }
  Instant now() const { return now_(); }
  void observe(const RunEvent& event);
  // The workers have just ended a pause between two steps. See ProcessRecorder::add_pause().
  void observe_pause(Instant began, bool has_averaged);
  void add_to_pause_of_join(Duration lost);  // of the latest one
  void observe_restart(double paused_seconds);
  void set_table_names(std::vector<std::string> names);
  void set_machines(std::vector<MachineFacts> machines);
  std::vector<MachineFacts> machines();
  // Adds the record of another process, which may be one that ran before the run was resumed.
  void merge(ProcessRecord process);
  // Merges only a process's latest intervals, and keeps the known incidents if `update` has none.
  // It is ignored if the known record is missing, ends later, or no longer matches because
  // intervals were made longer or processes were combined.
  void merge_update(ProcessRecord update);
  // The records of all processes that this node knows, with its own as of the last measure().
  std::vector<ProcessRecord> processes();
  ProcessRecord own_process();
  std::vector<ProcessRecord> other_processes();

  // Only the event loop may call the following methods.

  MessageTracer& tracer() { return tracer_; }
  SharedClock& clock() { return clock_; }
  // The shared time at which the record's time axis begins, if it is known yet.
  std::optional<Instant> origin() const { return origin_; }
  void set_origin(Instant origin) { origin_ = origin; }
  // If there is no origin yet, the leader chooses it so that the known records end at `now`. A
  // resumed run thus continues their time axis.
  void choose_origin(Instant now);
  // Converts a local time to seconds on the time axis. REQUIRES: the origin is known.
  double seconds_at(Instant local) const { return (clock_.shared(local) - *origin_).seconds(); }

  void start(Instant now) { started_at_ = started_at_.value_or(now); }
  // Brings this process's record up to `now`, once the origin is known and the workers have
  // started. `with_resources` costs system calls.
  void measure(Instant now, bool with_resources);
  void add_incident(const Incident& incident);
  // Returns when a membership change really paused training: when the last worker blocked, if all
  // were blocked at `stopped_at`, and otherwise `stopped_at`. Call it once per change.
  Instant take_start_of_pause(Instant stopped_at);
  // This process's record as JSON, in full and as the changes since the last call. Both are empty
  // if nothing has been measured yet.
  struct Serialized {
    std::string whole, update;
    bool update_is_whole = false;  // everything has changed, so `whole` also serves as the update
  };
  Serialized take_serialized(bool wants_whole, bool wants_update);

 private:
  // A `metric` is the loss or a metric of an epoch, and a `plotted_metric` comes from the program.
  struct Observation {
    enum class Kind : uint8_t {
      metric,
      plotted_metric,
      checkpoint,
      end_of_pause,
      wait_for_newcomer,
      pause,
      mean,
      restart
    };
    Kind kind{};
    Instant time;
    Metric metric = {};
    double seconds = 0;  // of the last three kinds, up to `time`
  };

  ProcessRecorder::TimeRange range(Instant begin, Instant end) const {
    return {seconds_at(begin), seconds_at(end)};
  }
  void read_meters(Instant now, ProcessUsage& usage);

  const std::function<Instant()> now_;
  const std::function<ProcessResources()> resources_;
  std::deque<WorkerMeter> meters_;
  SharedClock clock_;
  MessageTracer tracer_;
  std::optional<Instant> origin_, started_at_;
  Instant measured_at_, resources_read_at_;
  double cpu_seconds_ = 0;  // when the resources were last read
  // The number of suspensions, and the longest in seconds.
  double suspensions_ = 0, longest_suspension_ = 0;

  std::mutex mutex_;  // guards all that follows
  ProcessRecorder own_;
  RunRecord others_;
  std::vector<Observation> observations_;  // that are not in own_ yet
  std::vector<std::string> table_names_;
  std::vector<MachineFacts> machines_;
};

}  // namespace hemiola::record
