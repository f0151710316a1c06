// The report of a training run as one HTML page, which needs no other file and no network. It is
// made from the run's *record*, the measurements over time of how the workers spent their time and
// what the nodes sent (record.h).
//
// The page contains its style, its scripts and JSON with totals and curves that are computed from
// the record. The scripts render these data in the browser. A record may be untrusted, so its
// strings are always shown as text and never interpreted as HTML, and the page's content security
// policy forbids every request.
//
//   const std::string folder = "runs/train/3";
//   const std::string html = record::report_page({{folder, record::read_record(folder)}});
//
// docs/guides/reports.md explains what the page shows.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "hemiola/record/record.h"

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
