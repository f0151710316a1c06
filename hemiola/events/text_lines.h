// Formats a run's progress and results. terminal_listener.cc decides when and where to print them.
#pragma once

#include <cstdint>
#include <string>

#include "hemiola/events.h"
#include "hemiola/events/summary.h"

namespace hemiola {

inline constexpr std::string_view kEraseLine = "\r\x1b[K";

// The line that a terminal redraws during an epoch.
std::string live_line(const LiveState& state);
// Such as "step 12 of 50" or "epoch 2/10  50 %".
std::string position_text(const LiveState& state);

// The line that it redraws while loading or saving. `done` is in bytes.
std::string activity_line(const ActivityStarted& activity, uint64_t done, double seconds);

// Drops trailing fields, which two spaces separate, because a line that wraps cannot be redrawn.
std::string fitted(std::string line, size_t columns);
// The bytes that replace the current line of the terminal `fd`.
std::string redrawn(const std::string& line, int fd);

// `epochs` is the planned number of epochs, or 0 if it is unknown.
std::string epoch_line(const EpochRecord& epoch, uint32_t epochs);

std::string result_lines(const Summary& summary, const std::string& folder);

// Says what has limited the run's speed, and where its HTML report is.
std::string report_lines(const ReportWritten& report);

}  // namespace hemiola
