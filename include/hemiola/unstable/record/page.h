// Renders a run's record as one self-contained HTML page (docs/guides/reports.md). A record may be
// untrusted, so its strings are never interpreted as HTML, and the page's content security policy
// forbids every request.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "hemiola/unstable/record/record.h"

namespace hemiola::record {

inline constexpr std::string_view kReportFile = "report.html";
// Every page begins with this, which distinguishes it from a user's own file of the same name.
inline constexpr std::string_view kPageOpening =
    "<!doctype html>\n<!-- A report made by Hemiola. -->\n";

struct ReportedRun {
  std::string name;  // such as its folder
  RunRecord record;
  bool is_alive = false;  // a process of the run is still running
};

// Returns "running", "finished", "stopped" (ended early without an error) or "failed" as the record
// says. If it says "running" although no process is left, the result is "failed" if the record has
// the reason for a failure, and otherwise "killed".
std::string_view state_of(const ReportedRun& run);

// Returns the HTML of the page: the report of a single run, or a comparison of several.
std::string report_page(const std::vector<ReportedRun>& runs);

// live_page() is the same page for a web server. While a run is alive, the page keeps updating
// itself from the relative URL kLiveDataFile, at which the server must answer with live_data(). Its
// content security policy therefore allows requests to that server. While `runs` is empty, the
// page says that it waits for the run to begin.
inline constexpr std::string_view kLiveDataFile = "data.json";
std::string live_page(const std::vector<ReportedRun>& runs);
std::string live_data(const std::vector<ReportedRun>& runs);

}  // namespace hemiola::record
