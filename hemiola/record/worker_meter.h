// Measures how one worker (a training thread) spends its time.
//
// The worker reports each change of its Activity, such as computing, communicating, waiting or
// saving, and the meter adds the time up in short spans. The node's event loop takes these spans
// several times a second, and adds them to the measurements from which the report of the training
// run is made (process_recorder.h). A *call* is a request of the worker to that event loop, which
// blocks the worker until it is answered.
//
// Two things are known only afterwards: whether a blocked worker was waiting for another worker or
// for messages, and whether a step has *stalled*, that is, has taken longer than 4 times its usual
// time plus 20 ms. The usual time is the step's number of examples times a running estimate of the
// time per example. Time that was already reported to the event loop is corrected afterwards by a
// further span, in which one activity has a negative time.
#pragma once

#include <atomic>
#include <mutex>
#include <optional>
#include <vector>

#include "hemiola/core/state_machine.h"
#include "hemiola/record/record.h"

namespace hemiola::record {

// Thread safety: take(), take_start_of_aborted_call() and set_resolution() may be called from any
// thread, and the other methods from the thread that runs the worker's training code.
class WorkerMeter {
 public:
  struct Span {
    Instant begin, end;
    WorkerUsage usage;  // the seconds of each activity, and the numbers of examples and steps
  };
  // A row of a table of model parameters, and the time for which the worker was blocked until the
  // row arrived.
  struct BlockingRow {
    TableId table;
    Key key;
    double seconds = 0;
  };
  // `spans` and `row_reads` are what is new since the last take(); the others are totals.
  struct Reading {
    std::vector<Span> spans;
    ProcessUsage row_reads;  // how many rows were stored on this node, cached or fetched
    StepTimes step_times;    // the computing time of all steps, and of a sample of single steps
    // An estimate of which rows, at most 8, have blocked the worker longest.
    std::vector<BlockingRow> hot_rows;
    double fetch_seconds = 0;  // the time for which any row has blocked it, in hot_rows or not
    Duration blocked;  // the time spent communicating and waiting, for rows or anything else
  };

  // The first use of this method starts the measurement. Returns the previous activity.
  Activity switch_to(Activity activity, Instant now);

  // These mark the beginning and the end of a call. The answer to a call results from a chain of
  // messages. `cause` says when and on which node a call began that chain. That may be another
  // worker's call, such as the last arrival at a barrier. The time before then counts as waiting
  // for that node, and the rest as communicating. end_call() returns how long the worker was
  // blocked. A call while the worker is saving, or paused because the set of nodes is changing,
  // counts as that activity, and end_call() then returns 0.
  void begin_call(Instant now);
  Duration end_call(Instant now, const std::optional<Cause>& cause);
  // The call has ended without an answer, because the set of nodes changes.
  void abort_call(Instant now);
  // Returns the start time of the last aborted call, if one was aborted since this method was last
  // used.
  std::optional<Instant> take_start_of_aborted_call();

  // Ends a training step, which consists of the computing since the last end_step() or
  // forget_step(), or since the begin_micro_batch() that began a new batch.
  void end_step(size_t examples, Instant now);
  // A micro-batch (a part of a batch) begins. The meter treats it as a step of its own, which
  // end_step() ends. `optimizer_steps` is the number of whole batches that have ended since the
  // previous micro-batch. If there are any, the computing in between counts as the optimizer's
  // time. `in_step` is the number of micro-batches in the current batch, on all nodes together.
  void begin_micro_batch(uint64_t optimizer_steps, uint32_t in_step, Instant now);
  // Excludes the computing since the previous step from the statistics of steps. It is used at a
  // collective operation, before which a program may do other work, such as an evaluation.
  void forget_step();
  // The worker has trained on a block, an assigned part of the training data, which takes one step
  // or more.
  void count_block();
  // How long the worker has computed in its current step.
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

   private:
    double usual_ = 0;    // in seconds per example
    uint32_t steps_ = 0;  // how many steps it has seen
  };
  // The computing of the current step.
  struct Step {
    Duration computed;
    Instant longest_begin, longest_end;  // its longest part without a call
  };

  // Counts the current activity up to `now`.
  void advance(Instant now);
  // Adds this time to the activity in `open_`, the span that is being filled. `cause` is the node
  // that was waited for.
  void add_time(Instant begin, Instant end, Activity activity, std::optional<NodeId> cause = {});
  void close_span();
  // Cancels the time that take() has already reported for the current call, and returns the time at
  // which the call began.
  Instant withdraw_call();
  // Ends the current step, and returns its computing time minus any stalled time.
  double close_step(StallDetector& detector, double examples);
  // Keeps the time per example of up to 64 evenly spaced steps.
  void sample_step(double seconds_per_example);

  // See set_resolution(). A run's performance record (record.h) divides time into intervals, which
  // become longer as the run goes on. The default is their initial length.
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
  // Set when end_step() ends a step, and cleared by begin_micro_batch() and forget_step().
  bool follows_micro_batch_ = false;
  StallDetector step_stalls_, optimizer_stalls_;
  // sample_step() counts the steps, and keeps the time of one in every steps_per_sample_.
  uint64_t steps_ = 0, steps_per_sample_ = 1;
  Reading reading_;
};

}  // namespace hemiola::record
