#include "hemiola/cluster/failures/hang_detector.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "hemiola/cluster/log_text.h"

namespace hemiola {

void HangDetector::Stall::end() { *this = {.longest_before = std::max(longest_before, length)}; }

bool HangDetector::Stall::becomes_unusual() {
  return length >= std::max(seconds(60), Duration{10 * longest_before.ns}) &&
         !std::exchange(was_reported, true);
}

HangDetector::Verdict HangDetector::judge(std::span<const WorkerSample> samples, Activities job,
                                          Duration stopping) {
  using enum WorkerSample::State;
  Verdict verdict;
  const auto warn = [&](Duration waited, const std::string& consequence) {
    verdict.warning = fmt::format("the others have waited {} for the program of {}, which {}",
                                  text_of(waited), name_of(options_.self), consequence);
  };
  workers_.resize(samples.size());
  activities_ = 0;
  for (size_t w = 0; w < samples.size(); ++w) {
    const auto& [progress, state] = samples[w];
    Stall& stall = workers_[w].holds_up;
    if (std::exchange(workers_[w].progress, progress) != progress) {
      activities_ |= kProgressing;
      stall.end();
      continue;
    }
    activities_ |= state == waiting ? kWaiting : kBusy;
    if (state == waiting) continue;
    if (job & kWaiting) stall.length = stall.length + options_.heartbeat;
    if (stall.becomes_unusual()) {
      warn(stall.length, fmt::format("may hang; it is replaced after {} (cluster.hang_limit_s)",
                                     text_of(options_.hang_limit)));
    }
    const bool delays_stop = state != saving && std::min(stall.length, stopping) >= kStopGrace;
    if (!delays_stop && stall.length < options_.hang_limit) continue;
    if (overdue_ == Duration{}) {
      if (!(job & kWaiting)) continue;
      warn(stall.length, delays_stop ? "is removed so that the job can stop"
                                     : "is removed as hung (cluster.hang_limit_s)");
    }
    verdict.action = overdue_ >= kStopGrace && (job & kWaiting) ? Action::exit : Action::leave;
  }
  overdue_ = verdict.action == Action::none ? Duration{} : overdue_ + options_.heartbeat;

  job |= activities_;
  if (job & kProgressing) standstill_.end();
  if (job == kBusy || job == kWaiting) standstill_.length = standstill_.length + options_.heartbeat;
  if (standstill_.becomes_unusual()) {
    verdict.warning =
        fmt::format("no node has made progress for {}; {} is {}", text_of(standstill_.length),
                    name_of(options_.self), job == kBusy ? "in its program" : "waiting");
  }
  return verdict;
}

}  // namespace hemiola
