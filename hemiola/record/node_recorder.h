// Holds one node's part of the *record* of a training run, and the parts that it has collected from
// other nodes. The record consists of measurements over time, from which the run's performance
// report is made. A node is one process at a time, but gets a new process after a failure. Each
// process contributes a ProcessRecord, which has measurements for each *interval* of time, and a
// list of *incidents*. An incident is a checkpoint, or a node that fails, leaves or joins.
//
// Measurements come from three places. Each worker has a *meter*, which measures how it spends its
// time (worker_meter.h). The *tracer* in the node's event loop measures the connections to other
// nodes, and finds out for which node a worker has waited (message_tracer.h). The third source is
// the stream of RunEvents, such as the end of an epoch. This class puts all of these on a common
// time axis, using a clock that is synchronised between the nodes (the *shared* clock). The code in
// state_machine.h decides when this happens, and exchanges the records with other nodes.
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

// What the operating system says about this process.
struct ProcessResources {
  double cpu_seconds = 0;  // since any fixed moment
  double memory_bytes = 0;
};

// Thread safety: the methods from meter() to other_processes() are thread-safe, as are the meters.
// All others belong to the node's event loop, or to one other thread once that loop has ended.
class NodeRecorder {
 public:
  struct Options {
    // Says which process this is, for example by its field `node`. It has no measurements yet.
    ProcessRecord process;
    std::function<Instant()> now;                      // the clock of the node's event loop
    std::function<ProcessResources()> resources = {};  // empty in simulations
  };

  explicit NodeRecorder(Options options);

  // Any thread may call the following methods.

  WorkerMeter& meter(size_t worker) { return meters_[worker]; }
  Instant now() const { return now_(); }
  // Records the event if it reports metrics, a checkpoint, or that training continues after a
  // change of the set of nodes.
  void observe(const RunEvent& event);
  // The names of the parameter tables, so that the report can name the rows of parameters that
  // workers waited for most.
  void set_table_names(std::vector<std::string> names);
  // Adds the record of another process, which may be one that ran before the run was resumed.
  void merge(ProcessRecord process);
  // Like merge(), but `update` has only the process's latest intervals. The earlier intervals are
  // kept, and so are the known incidents if `update` has none. `update` is ignored if this node has
  // no record of that process, or one that ends later than `update`. It is also ignored if the two
  // no longer match: to bound the size of the record, intervals are made longer as a run goes on,
  // and a node's oldest processes are summed into one ProcessRecord.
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
  // Called on the leader, the node that coordinates the job. If there is no origin yet, chooses it
  // so that `now` is the time at which the known records of other processes end. A resumed run thus
  // continues their time axis.
  void choose_origin(Instant now);
  // Converts a time on this node's clock to seconds on the time axis.
  // REQUIRES: the origin is known.
  double seconds_at(Instant local) const { return (clock_.shared(local) - *origin_).seconds(); }

  // Called whenever this node's workers start or restart. Only the first call has an effect.
  void start(Instant now) { started_at_ = started_at_.value_or(now); }
  // Brings the record of this process up to `now`. It does nothing until the origin is known and
  // the workers have started. `with_resources` also reads the CPU time and the memory use, which
  // takes system calls.
  void measure(Instant now, bool with_resources);
  void add_incident(const Incident& incident);
  // A change of the set of nodes has stopped this node's workers at `stopped_at`. Returns the time
  // at which the pause in training really began. If all workers were already waiting for
  // operations such as a barrier or a read of remote parameters, that is when the last of them
  // blocked, and otherwise it is `stopped_at`. Call it once per change.
  Instant take_start_of_pause(Instant stopped_at);
  // The record of this process as JSON: `whole` is all of it, and `update` is what has changed
  // since the last call. `wants_whole` and `wants_update` say which of the two the caller needs.
  // Both are empty if nothing has been measured yet.
  struct Serialized {
    std::string whole, update;
    bool update_is_whole = false;  // everything has changed, so `whole` also serves as the update
  };
  Serialized take_serialized(bool wants_whole, bool wants_update);
  // The time for which this node's workers have communicated or waited, averaged over the workers,
  // as of the last measure().
  Duration blocked() const { return blocked_; }

 private:
  // An event that observe() has noted. A `metric` is the training loss or a metric of a finished
  // epoch, and a `plotted_metric` is one that the user's program reports for a chart.
  // `end_of_pause` means that training continues after a change of the set of nodes.
  struct Observation {
    enum class Kind : uint8_t { metric, plotted_metric, checkpoint, end_of_pause };
    Kind kind{};
    Instant time;
    Metric metric = {};
  };

  ProcessRecorder::TimeRange range(Instant begin, Instant end) const {
    return {seconds_at(begin), seconds_at(end)};
  }
  // Adds the meters' new measurements to own_, and their counts of row reads to `usage`.
  void read_meters(Instant now, ProcessUsage& usage);

  const std::function<Instant()> now_;
  const std::function<ProcessResources()> resources_;
  std::deque<WorkerMeter> meters_;
  SharedClock clock_;
  MessageTracer tracer_;
  std::optional<Instant> origin_, started_at_;
  Instant measured_at_, resources_read_at_;
  double cpu_seconds_ = 0;  // when the resources were last read
  // How often this whole process did not run for 60 ms or more, and the longest such time in
  // seconds.
  double suspensions_ = 0, longest_suspension_ = 0;
  Duration blocked_;

  std::mutex mutex_;                       // guards all that follows
  ProcessRecorder own_;                    // builds the record of this process
  RunRecord others_;                       // the records of other processes
  std::vector<Observation> observations_;  // that are not in own_ yet
  std::vector<std::string> table_names_;
};

}  // namespace hemiola::record
