#include "hemiola/cluster/failures/hang_detector.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "hemiola/cluster/log_text.h"

namespace hemiola {
namespace {

void raise_limit(HangLimits::ByWork& limits, WorkerSample::State work, Duration limit) {
  const auto kind = static_cast<size_t>(work);
  if (kind >= limits.size()) return;
  limits[kind] =
      std::max({limits[kind], static_cast<uint32_t>(limit.seconds()), HangLimits::kLeastSeconds});
}

}  // namespace

void HangDetector::Stall::end() { *this = {.longest_before = std::max(longest_before, length)}; }

bool HangDetector::Stall::becomes_unusual() {
  return length >= std::max(seconds(60), Duration{10 * longest_before.ns}) &&
         !std::exchange(was_reported, true);
}

void HangLimits::merge(const HangLimits& other) {
  std::ranges::transform(measured, other.measured, measured.begin(), std::ranges::max);
  std::ranges::transform(doubled, other.doubled, doubled.begin(), std::ranges::max);
}

Duration HangDetector::limit_of(WorkerSample::State work) const {
  return std::max(seconds(limits.measured.at(static_cast<size_t>(work))),
                  work == WorkerSample::State::micro_batch ? warm_up + warm_up : Duration{});
}

Duration HangDetector::limit_of(const Worker& worker) const {
  const auto kind = static_cast<size_t>(worker.sample.state);
  if (kind >= limits.measured.size() || limits.measured[kind] == 0) return options_.hang_limit;
  return std::min(std::max(limit_of(worker.sample.state), seconds(worker.doubled_limits[kind])),
                  options_.hang_limit);
}

HangDetector::Verdict HangDetector::judge(std::span<const WorkerSample> samples, Job job) {
  using enum WorkerSample::State;
  Verdict verdict;
  workers_.resize(samples.size());
  activities_ = 0;
  for (size_t w = 0; w < samples.size(); ++w) {
    Worker& worker = workers_[w];
    const WorkerSample before = std::exchange(worker.sample, samples[w]);
    const auto& [progress, state, evaluates] = worker.sample;
    if (progress != before.progress || state != before.state) {
      raise_limit(limits.measured, before.state,
                  Duration{HangLimits::kFactor * worker.unchanged.ns});
      worker.unchanged = {};
      worker.holds_up.end();
      worker.is_hung = false;
      worker.doubled_limits = limits.doubled;
    }
    if (progress != before.progress) {
      activities_ |= kProgressing;
      continue;
    }
    activities_ |= state == waiting ? kWaiting : state >= writing || evaluates ? kServing : kBusy;
    worker.unchanged = worker.unchanged + options_.heartbeat;
    if (state != waiting) judge_busy(worker, job, verdict);
  }
  overdue_ = verdict.action == Action::none ? Duration{} : overdue_ + options_.heartbeat;
  judge_standstill(job.activities | activities_, verdict);
  return verdict;
}

void HangDetector::judge_busy(Worker& worker, Job job, Verdict& verdict) {
  const WorkerSample::State work = worker.sample.state;
  const bool is_awaited = job.activities & kWaiting;
  Stall& stall = worker.holds_up;
  const auto warn = [&](const std::string& consequence) {
    verdict.warning = fmt::format("the others have waited {} for the program of {}, which {}",
                                  text_of(stall.length), name_of(options_.self), consequence);
  };
  const bool awaits_hung_disk = job.has_better_disk && work >= WorkerSample::State::writing;
  const Duration limit = awaits_hung_disk ? kStopGrace
                         : job.needs_node ? options_.hang_limit
                                          : limit_of(worker);
  if (is_awaited) stall.length = stall.length + options_.heartbeat;
  if (stall.becomes_unusual()) warn("may hang; it is replaced after " + text_of(limit));
  const bool delays_stop =
      work != WorkerSample::State::saving && std::min(stall.length, job.stopping) >= kStopGrace;
  if (!worker.is_hung && is_awaited && stall.length >= limit) {
    worker.is_hung = true;
    raise_limit(limits.doubled, work, limit + limit);
    warn(awaits_hung_disk ? "is removed, because its disk hangs"
         : limit == options_.hang_limit
             ? "is removed as hung (cluster.hang_limit_s)"
             : "is removed as hung, because no such work has taken nearly as long");
    if (work == WorkerSample::State::micro_batch && options_.has_steps) {
      verdict.warning +=
          "; if it was compiling, let run.warm_up(compute, loader) do that before the loop";
    }
  }
  if (!worker.is_hung && !(delays_stop && (is_awaited || overdue_ > Duration{}))) return;
  if (!worker.is_hung && overdue_ == Duration{}) warn("is removed so that the job can stop");
  verdict.action = overdue_ >= kStopGrace && is_awaited ? Action::exit : Action::leave;
}

void HangDetector::judge_standstill(Activities job, Verdict& verdict) {
  if (job & kProgressing) return standstill_.end();
  const bool is_busy = job & (kBusy | kServing), is_waiting = job & kWaiting;
  if (is_busy != is_waiting) standstill_.length = standstill_.length + options_.heartbeat;
  if (!standstill_.becomes_unusual()) return;
  verdict.warning =
      fmt::format("no node has made progress for {}; {} is {}", text_of(standstill_.length),
                  name_of(options_.self), is_busy ? "in its program" : "waiting");
}

}  // namespace hemiola
