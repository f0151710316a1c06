// `hemiola status` and `hemiola logs`.
#pragma once

#include <string>

namespace hemiola {

struct WatchOptions {
  std::string run;      // NAME, NAME/7 or a folder; for the status, empty means all in runs/
  std::string machine;  // for the logs
  bool watches = false, json = false;
};

// Both print on standard output, and throw Error. The status returns the exit code, which after
// --watch is 1 unless all the watched jobs have finished.
int show_status(const WatchOptions& options);
void show_logs(const WatchOptions& options);

}  // namespace hemiola
