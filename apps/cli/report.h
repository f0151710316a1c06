// `hemiola report` and `hemiola compare`: make an HTML page from the records of runs. A run writes
// its own report when it ends, so `report` is for runs that were killed or are still running.
#pragma once

#include <cstdint>
#include <iosfwd>
#include <string>
#include <vector>

namespace hemiola {

struct ReportOptions {
  // Each is NAME (the job's newest run with a record), NAME/7 or a folder. `report` takes one.
  std::vector<std::string> runs;
  // Empty means report.html in the run's folder, or ./comparison.html.
  std::string out;
  // report() then serves the page over HTTP until the process is ended, instead of writing it.
  bool serve = false;
  std::string host = "127.0.0.1";
  uint16_t port = 0;  // 0 chooses a free one
};

// Both throw Error if a run has no record, or if the output file exists and is not a page that
// Hemiola has written.
void report(const ReportOptions& options, std::ostream& out);
void compare(const ReportOptions& options, std::ostream& out);

}  // namespace hemiola
