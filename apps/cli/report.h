// The commands `hemiola report` and `hemiola compare`. They make an HTML page
// (hemiola/record/page.h) that shows one training run, or compares several. Their input is each
// run's *record*, a file with its metrics and with measurements of how its workers spent their
// time. A run writes its own report when it ends, so `report` is for runs that were killed or are
// still running.
#pragma once

#include <cstdint>
#include <iosfwd>
#include <string>
#include <vector>

namespace hemiola {

struct ReportOptions {
  // The runs of a training job are numbered. Each run is given as the job's name (for its newest
  // run with a record), as NAME/7 (for run 7 of the job NAME), or as the path of its folder.
  // `report` takes exactly one.
  std::vector<std::string> runs;
  // The file to write. If it is empty, `report` writes report.html in the run's folder, and
  // `compare` writes comparison.html in the current directory.
  std::string out;
  // Whether report() serves the page over HTTP, at `host` and `port`, instead of writing it.
  bool serve = false;
  std::string host = "127.0.0.1";
  uint16_t port = 0;  // 0 chooses a free one
};

// Both write a page and print its path. Before that, report() prints how the run ended and what
// limited its speed, and compare() prints a table with one line for each run. With `serve`,
// report() prints an address instead, and serves the page until the process is ended. Both throw
// Error if a run has no record, or if the output file exists and is not a page that Hemiola has
// written.
void report(const ReportOptions& options, std::ostream& out);
void compare(const ReportOptions& options, std::ostream& out);

}  // namespace hemiola
