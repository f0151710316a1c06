#include "hemiola/record/worker_meter.h"

#include <algorithm>
#include <utility>

namespace hemiola::record {
namespace {

// kShortestStall, in seconds, keeps ordinary scheduling delays from counting as stalls.
constexpr double kStallFactor = 4, kShortestStall = 0.02;
constexpr uint32_t kWarmUpSteps = 3;
constexpr size_t kMaxHotRows = 8;

}  // namespace

bool WorkerMeter::StallDetector::is_warm() const { return steps_ > kWarmUpSteps; }

// The estimate follows shorter steps quickly and longer ones slowly, so stalls hardly move it.
double WorkerMeter::StallDetector::stalled_seconds(double seconds, double examples) {
  const double per_example = seconds / examples, expected = usual_ * examples;
  if (++steps_ <= kWarmUpSteps || usual_ == 0) {
    usual_ = per_example;
    return 0;
  }
  usual_ = per_example < usual_ ? (usual_ + per_example) / 2 : std::min(per_example, 1.25 * usual_);
  return seconds > kStallFactor * expected + kShortestStall ? seconds - expected : 0;
}

void WorkerMeter::close_span() {
  if (open_.end > open_.begin || open_.usage.steps > 0) reading_.spans.push_back(std::move(open_));
  open_ = {counted_until_, counted_until_};
}

void WorkerMeter::add_time(Instant begin, Instant end, Activity activity,
                           std::optional<NodeId> cause) {
  if (end <= begin) return;
  const Duration length = end - begin;
  if (length >= resolution() || begin != open_.end || open_.end - open_.begin >= resolution()) {
    close_span();
    open_.begin = begin;
  }
  open_.end = end;
  open_.usage[activity] += length.seconds();
  if (cause) open_.usage.waited_for[cause->value] += length.seconds();
  counted_until_ = end;
}

void WorkerMeter::advance(Instant now) {
  if (!is_running_) return;
  now = std::max(now, counted_until_);
  if (activity_ == Activity::computing) {
    step_.computed = step_.computed + (now - activity_began_);
    if (now - activity_began_ > step_.longest_end - step_.longest_begin) {
      step_.longest_begin = activity_began_;
      step_.longest_end = now;
    }
  }
  add_time(counted_until_, now, activity_);
  activity_began_ = now;
}

Activity WorkerMeter::switch_to(Activity activity, Instant now) {
  const std::lock_guard lock(mutex_);
  if (!std::exchange(is_running_, true)) activity_began_ = counted_until_ = now;
  advance(now);
  return std::exchange(activity_, activity);
}

void WorkerMeter::begin_call(Instant now) {
  const std::lock_guard lock(mutex_);
  advance(now);
  is_in_call_ = is_running_ && activity_ != Activity::saving && activity_ != Activity::paused;
}

Instant WorkerMeter::withdraw_call() {
  if (counted_until_ > activity_began_) {
    Span& correction = reading_.spans.emplace_back(Span{activity_began_, counted_until_});
    correction.usage[Activity::waiting] = -(counted_until_ - activity_began_).seconds();
  }
  return activity_began_;
}

void WorkerMeter::abort_call(Instant now) {
  const std::lock_guard lock(mutex_);
  if (!std::exchange(is_in_call_, false)) return;
  aborted_call_began_ = activity_began_;
  add_time(withdraw_call(), std::max(now, counted_until_), Activity::paused);
  activity_began_ = counted_until_;
}

std::optional<Instant> WorkerMeter::take_start_of_aborted_call() {
  const std::lock_guard lock(mutex_);
  return std::exchange(aborted_call_began_, std::nullopt);
}

Duration WorkerMeter::end_call(Instant now, const std::optional<Cause>& cause) {
  const std::lock_guard lock(mutex_);
  if (!std::exchange(is_in_call_, false)) return {};
  now = std::max(now, counted_until_);
  const Instant began = withdraw_call();
  const Instant released = cause ? std::clamp(cause->time, began, now) : began;
  if (cause) add_time(began, released, Activity::waiting, cause->node);
  add_time(released, now, Activity::communicating);
  activity_began_ = counted_until_ = now;
  return now - began;
}

double WorkerMeter::close_step(StallDetector& detector, double examples) {
  const Step step = std::exchange(step_, {});
  const double stall = std::min(detector.stalled_seconds(step.computed.seconds(), examples),
                                (step.longest_end - step.longest_begin).seconds());
  if (stall < kShortestStall) return step.computed.seconds();
  Span& correction = reading_.spans.emplace_back(Span{step.longest_begin, step.longest_end});
  correction.usage[Activity::computing] = -stall;
  correction.usage[Activity::stalled] = stall;
  StepTimes& times = reading_.step_times;
  ++times.stalls;
  times.longest_stall = std::max(times.longest_stall, stall);
  return step.computed.seconds() - stall;
}

void WorkerMeter::end_step(size_t examples, Instant now, size_t count) {
  const std::lock_guard lock(mutex_);
  advance(now);
  if (activity_ != Activity::computing || examples == 0) return;
  const auto size = static_cast<double>(examples);
  open_.usage.examples += size;
  open_.usage.steps += static_cast<double>(count);
  step_.computed = std::max(step_.computed, time_on_device_);
  follows_micro_batch_ = true;
  const double seconds = close_step(step_stalls_, size);
  if (!step_stalls_.is_warm()) return;
  reading_.step_times.examples += size;
  reading_.step_times.seconds += seconds;
}

void WorkerMeter::begin_micro_batch(uint64_t optimizer_steps, uint32_t in_step, Instant now,
                                    uint32_t most_at_once) {
  const std::lock_guard lock(mutex_);
  advance(now);
  double& per_step = reading_.step_times.micro_batches_per_step;
  per_step = std::max<double>(per_step, in_step);
  double& at_once = reading_.step_times.micro_batches_at_once;
  at_once = std::max<double>(at_once, most_at_once);
  const auto count = static_cast<double>(optimizer_steps);
  // A process that joins or resumes has had no part in the batches before its first.
  double& batches = reading_.step_times.batches;
  batches += batches == 0 ? 1 : count;
  if (!follows_micro_batch_) step_ = {};
  if (!std::exchange(follows_micro_batch_, false) || optimizer_steps == 0) return;
  step_.computed = step_.computed - std::min(step_.computed, time_on_device_);
  const double seconds = close_step(optimizer_stalls_, count);
  if (!optimizer_stalls_.is_warm()) return;
  reading_.step_times.optimizer_steps += count;
  reading_.step_times.optimizer_seconds += seconds;
}

void WorkerMeter::set_time_on_device(Duration time) {
  const std::lock_guard lock(mutex_);
  time_on_device_ = time;
}

void WorkerMeter::add_own_time(double StepTimes::* part, Duration time) {
  const std::lock_guard lock(mutex_);
  reading_.step_times.*part += time.seconds();
}

void WorkerMeter::forget_step() {
  const std::lock_guard lock(mutex_);
  step_ = {};
  follows_micro_batch_ = false;
}

Duration WorkerMeter::computed_in_step(Instant now) {
  const std::lock_guard lock(mutex_);
  advance(now);
  return step_.computed;
}

void WorkerMeter::add_row_reads(const ProcessUsage& reads) {
  const std::lock_guard lock(mutex_);
  reading_.row_reads.add(reads);
}

// The frequent items algorithm of Misra and Gries, with weights.
void WorkerMeter::add_blocking_row(const BlockingRow& row) {
  const std::lock_guard lock(mutex_);
  reading_.fetch_seconds += row.seconds;
  std::vector<BlockingRow>& rows = reading_.hot_rows;
  for (BlockingRow& known : rows) {
    if (known.table != row.table || known.key != row.key) continue;
    known.seconds += row.seconds;
    return;
  }
  rows.push_back(row);
  if (rows.size() <= kMaxHotRows) return;
  const double least = std::ranges::min(rows, {}, &BlockingRow::seconds).seconds;
  for (BlockingRow& known : rows) known.seconds -= least;
  std::erase_if(rows, [](const BlockingRow& known) { return known.seconds <= 0; });
}

WorkerMeter::Reading WorkerMeter::take(Instant now) {
  const std::lock_guard lock(mutex_);
  if (is_running_) add_time(counted_until_, now, is_in_call_ ? Activity::waiting : activity_);
  close_span();
  std::vector<Span> spans = std::exchange(reading_.spans, {});
  Reading reading = reading_;
  reading.spans = std::move(spans);
  reading_.row_reads = {};
  return reading;
}

}  // namespace hemiola::record
