// Everything that one node records, and the parts of the other nodes that it has collected.
//
// Measurements come from three places: the workers' meters (worker_meter.h), the tracer in the
// node's event loop (message_tracer.h), and the run's events, such as the end of an epoch. This
// class puts them on the time axis that all nodes share. The state machine in state_machine.h tells
// it when to do so, and exchanges the results with the other nodes.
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

// Thread safety: the methods under "Any thread" are thread-safe, as are the meters. All others
// belong to the node's event loop, or to one other thread once that loop has ended.
class NodeRecorder {
 public:
  struct Options {
    ProcessRecord process;  // with the fields that describe it, such as its node and its workers
    std::function<Instant()> now;                      // the clock of the node's event loop
    std::function<ProcessResources()> resources = {};  // empty in simulations
  };

  explicit NodeRecorder(Options options);

  // Any thread.

  WorkerMeter& meter(size_t worker) { return meters_[worker]; }
  Instant now() const { return now_(); }
  // Notes metrics, checkpoints, and that training continues after a change of the nodes.
  void observe(const RunEvent& event);
  void set_table_names(std::vector<std::string> names);
  // Adds what is known about other processes, or about earlier executions of the run.
  void merge(ProcessRecord process);
  // Like merge(), but `update` lacks the intervals before its first one, and the incidents if it
  // has none. It is ignored unless the rest is known.
  void merge_update(ProcessRecord update);
  // The processes that this node knows, with its own as of the last measure().
  std::vector<ProcessRecord> processes();
  ProcessRecord own_process();
  std::vector<ProcessRecord> other_processes();

  // The event loop.

  MessageTracer& tracer() { return tracer_; }
  SharedClock& clock() { return clock_; }
  // The shared time at which the record's time axis begins, if it is known yet.
  std::optional<Instant> origin() const { return origin_; }
  void set_origin(Instant origin) { origin_ = origin; }
  // On the leader: chooses the origin if there is none, so that `now` is the end of what is known.
  void choose_origin(Instant now);
  // REQUIRES: the origin is known.
  double seconds_at(Instant local) const { return (clock_.shared(local) - *origin_).seconds(); }

  // This node's workers begin to work, or do so again.
  void start(Instant now) { started_at_ = started_at_.value_or(now); }
  // Brings the record of this process up to `now`. It does nothing until the origin is known and
  // the workers have started. Asking for `resources` takes system calls.
  void measure(Instant now, bool with_resources);
  void add_incident(const Incident& incident);
  // When the last of this node's workers began the call in which it was then stopped for a change
  // of the nodes, or `stopped_at` if one was still working then. Ask once after each change.
  Instant take_start_of_pause(Instant stopped_at);
  // The record of this process as JSON: all of it, and what has changed since the last call. Each
  // is left empty unless it is wanted, or if nothing has been measured yet.
  struct Texts {
    std::string whole, update;
    bool update_is_whole = false;
  };
  Texts take_texts(bool wants_whole, bool wants_update);
  // The mean time for which this node's workers have been blocked, as of the last measure().
  Duration blocked() const { return blocked_; }

 private:
  struct Observation {
    enum class Kind : uint8_t { metric, plotted_metric, checkpoint, end_of_pause };
    Kind kind{};
    Instant time;
    Metric metric = {};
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
  double suspensions_ = 0, longest_suspension_ = 0;
  Duration blocked_;

  std::mutex mutex_;  // guards all that follows
  ProcessRecorder own_;
  RunRecord others_;
  std::vector<Observation> observations_;  // that are not in own_ yet
  std::vector<std::string> table_names_;
};

}  // namespace hemiola::record
