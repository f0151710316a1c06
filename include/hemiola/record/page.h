// The report of a run as one HTML page, which needs no other file and no network.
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

// With one run this is its report, and with several a comparison.
std::string report_page(const std::vector<ReportedRun>& runs);

}  // namespace hemiola::record
