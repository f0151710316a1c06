// Measures how one worker spends its time, in short spans that the event loop takes.
//
// Two things are known only afterwards: whether a blocked worker was waiting or communicating, and
// whether a step has *stalled* by taking more than 4 times its usual time plus 20 ms. Time that was
// already taken is corrected by a further span, in which one activity has a negative time.
//
// A program may compile or allocate in its first three steps and updates. They count as computing,
// but not in the sums of StepTimes, from which the node's speed is derived.
#pragma once

#include <atomic>
#include <mutex>
#include <optional>
#include <vector>

#include "hemiola/core/state_machine.h"
#include "hemiola/unstable/record/record.h"

namespace hemiola::record {

// Thread safety: take(), take_start_of_aborted_call() and set_resolution() may be called from any
// thread, and the other methods from the thread that runs the worker's training code.
class WorkerMeter {
 public:
  struct Span {
    Instant begin, end;
    WorkerUsage usage;
  };
  struct BlockingRow {
    TableId table;
    Key key;
    double seconds = 0;
  };
  // `spans` and `row_reads` are what is new since the last take(); the others are totals.
  struct Reading {
    std::vector<Span> spans;
    ProcessUsage row_reads;
    StepTimes step_times;
    // An estimate of which rows, at most 8, have blocked the worker longest.
    std::vector<BlockingRow> hot_rows;
    double fetch_seconds = 0;  // the time for which any row has blocked it, in hot_rows or not
  };

  // The first use of this method starts the measurement. Returns the previous activity.
  Activity switch_to(Activity activity, Instant now);

  // The time before `cause` (message_tracer.h) counts as waiting for its node, and the rest as
  // communicating. end_call() returns how long the worker was blocked. A call while the worker is
  // saving or paused counts as that activity, and gives 0.
  void begin_call(Instant now);
  Duration end_call(Instant now, const std::optional<Cause>& cause);
  // A membership change has ended the call without an answer.
  void abort_call(Instant now);
  std::optional<Instant> take_start_of_aborted_call();

  // Ends a training step, which consists of the computing since the last end_step() or
  // forget_step(), or since the begin_micro_batch() that began a new batch.
  // It may stand for `count` micro-batches whose times overlap.
  void end_step(size_t examples, Instant now, size_t count = 1);
  // A micro-batch counts as a step of its own. If `optimizer_steps` batches have ended since the
  // previous one, the computing in between is the optimizer's. `in_step` is the number of
  // micro-batches in the current batch, on all nodes.
  void begin_micro_batch(uint64_t optimizer_steps, uint32_t in_step, Instant now,
                         uint32_t most_at_once = 1);
  // A device runs a micro-batch behind the program, and has taken this long for the latest. A step
  // then takes at least that, and a wait of that length between two steps is not the optimizer's.
  void set_time_on_device(Duration time);
  // Excludes the computing since the previous step, such as an evaluation, from the step times.
  void forget_step();
  void add_own_time(double StepTimes::* part, Duration time);
  Duration computed_in_step(Instant now);

  void add_row_reads(const ProcessUsage& reads);
  void add_blocking_row(const BlockingRow& row);

  Reading take(Instant now);
  // Spans are about this long, unless a single activity lasts longer.
  void set_resolution(Duration length) { resolution_ns_ = length.ns; }
  Duration resolution() const { return {resolution_ns_.load(std::memory_order_relaxed)}; }

 private:
  // Learns the usual time per example, and tells by how much a step exceeds it.
  class StallDetector {
   public:
    double stalled_seconds(double seconds, double examples);
    bool is_warm() const;  // whether the latest step came after the warm-up

   private:
    double usual_ = 0;  // in seconds per example
    uint32_t steps_ = 0;
  };
  struct Step {
    Duration computed;
    Instant longest_begin, longest_end;  // its longest part without a call
  };

  // Counts the current activity up to `now`.
  void advance(Instant now);
  void add_time(Instant begin, Instant end, Activity activity, std::optional<NodeId> cause = {});
  void close_span();
  // Cancels what take() has reported for the current call, and returns when the call began.
  Instant withdraw_call();
  // Ends the current step, and returns its computing time minus any stalled time.
  double close_step(StallDetector& detector, double examples);

  // The default is the initial length of the record's intervals.
  std::atomic<int64_t> resolution_ns_ = seconds(interval_seconds_at(0)).ns;
  std::mutex mutex_;  // guards all that follows
  bool is_running_ = false;
  Activity activity_ = Activity::paused;
  Instant activity_began_;  // or when the last call or step ended, if that is later
  Instant counted_until_;
  bool is_in_call_ = false;
  std::optional<Instant> aborted_call_began_;
  Span open_;  // it ends at counted_until_
  Step step_;
  Duration time_on_device_;
  // Set when end_step() ends a step, and cleared by begin_micro_batch() and forget_step().
  bool follows_micro_batch_ = false;
  StallDetector step_stalls_, optimizer_stalls_;
  Reading reading_;
};

}  // namespace hemiola::record
