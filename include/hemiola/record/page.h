// The report of a run as one HTML page, which needs no other file and no network.
//
// The page contains its style, its scripts and a digest of the record as JSON, and draws itself in
// the browser. A record may come from a stranger, so its strings only ever become text, and the
// page's content security policy forbids every request.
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
// Every page begins with this, which tells it from a user's own file of the same name.
inline constexpr std::string_view kPageOpening =
    "<!doctype html>\n<!-- A report made by Hemiola. -->\n";

struct ReportedRun {
  std::string name;  // such as its folder
  RunRecord record;
  bool is_alive = false;  // a process is still working on it
};

// One of kStateNames, or "killed" if the record says `running` although no process is left.
std::string_view state_of(const ReportedRun& run);

// With one run this is its report, and with several a comparison.
std::string report_page(const std::vector<ReportedRun>& runs);

// The same page for a web server. It updates itself from the address kLiveDataFile beside its own,
// where the server must answer with live_data(), until no run is alive. While `runs` is empty, the
// page says that it waits for the run to begin.
inline constexpr std::string_view kLiveDataFile = "data.json";
std::string live_page(const std::vector<ReportedRun>& runs);
std::string live_data(const std::vector<ReportedRun>& runs);

}  // namespace hemiola::record
