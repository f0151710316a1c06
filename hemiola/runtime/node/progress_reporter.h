// Tells the launcher how far the job is, or whom it waits for. Only the leader knows that.
#pragma once

#include <mutex>
#include <vector>

#include "hemiola/cluster/standbys/standbys.h"
#include "hemiola/control/messages.h"
#include "hemiola/control/supervisor_link.h"
#include "hemiola/control/this_process.h"

namespace hemiola::runtime {

// Thread-safe.
class ProgressReporter {
 public:
  void on_standings(const std::vector<standbys::Standing>& standings) {
    const std::lock_guard lock(mutex_);
    latest_.machines.clear();
    for (const standbys::Standing& standing : standings)
      latest_.machines.push_back(
          {standing.id, standing.share, standing.bytes_per_second, standing.text});
  }

  void on_progress(SupervisorLink& link, const LiveState& live, bool wants_bar) {
    const std::lock_guard lock(mutex_);
    latest_.live = live;
    latest_.wants_bar = wants_bar;
    live_at_ = steady_now();
    report(link, latest_);
  }

  void on_hold_ups(SupervisorLink& link, std::vector<HoldUp> hold_ups) {
    std::erase_if(hold_ups,
                  [](const HoldUp& hold_up) { return hold_up.seconds < kShortestHoldUp; });
    if (hold_ups.empty()) return;
    const std::lock_guard lock(mutex_);
    fleet::JobProgress progress = latest_;
    progress.live_age.reset();
    if (live_at_) progress.live_age = static_cast<uint32_t>((steady_now() - *live_at_).seconds());
    for (const auto& [machine, node, time, is_silent] : hold_ups)
      progress.hold_ups.push_back({machine, node.value, static_cast<uint32_t>(time), is_silent});
    report(link, progress);
  }

 private:
  static constexpr Duration kInterval = milliseconds(500);
  static constexpr double kShortestHoldUp = 2;  // in seconds

  void report(SupervisorLink& link, const fleet::JobProgress& progress) {
    if (steady_now() < next_report_) return;
    next_report_ = steady_now() + kInterval;
    link.report_progress(as_text(fleet::encode_message(progress)));
  }

  std::mutex mutex_;
  fleet::JobProgress latest_;
  std::optional<Instant> live_at_;
  Instant next_report_;
};

}  // namespace hemiola::runtime
