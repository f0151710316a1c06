// `hemiola report` and `hemiola compare`: make the page of hemiola/record/page.h from the records
// of runs. A run writes its own report when it ends, so `report` is for runs that were killed or
// are still running.
#pragma once

#include <cstdint>
#include <iosfwd>
#include <string>
#include <vector>

namespace hemiola {

struct ReportOptions {
  std::vector<std::string> runs;  // each as NAME, NAME/7 or a folder; `report` takes exactly one
  std::string out;                // the file to write; empty for the command's default
  bool serve = false;
  std::string host = "127.0.0.1";
  uint16_t port = 0;  // 0 chooses a free one
};

// Both write a page, and print a summary and the page's path. With `serve`, report() prints an
// address instead, and serves the page until the process is ended. Both throw Error if a run has no
// record, or if the file exists and is not a page of Hemiola's.
void report(const ReportOptions& options, std::ostream& out);
void compare(const ReportOptions& options, std::ostream& out);

}  // namespace hemiola
