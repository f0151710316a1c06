// Tells the launcher how far the job is. Only the leader has the events for that.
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
    machines_.clear();
    for (const standbys::Standing& standing : standings)
      machines_.push_back({standing.id, standing.share, standing.bytes_per_second, standing.text});
  }

  void on_progress(SupervisorLink& link, const LiveState& live, bool wants_bar) {
    const std::lock_guard lock(mutex_);
    if (steady_now() < next_report_) return;
    next_report_ = steady_now() + kInterval;
    link.report_progress(
        as_text(fleet::encode_message(fleet::JobProgress{live, wants_bar, machines_})));
  }

 private:
  static constexpr Duration kInterval = milliseconds(500);

  std::mutex mutex_;
  std::vector<fleet::JobProgress::Machine> machines_;
  Instant next_report_;
};

}  // namespace hemiola::runtime
