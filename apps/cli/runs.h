// `hemiola runs`: lists or deletes the runs in runs/NAME/NUMBER.
#pragma once

#include <iosfwd>
#include <string>
#include <vector>

namespace hemiola {

struct RunsOptions {
  // Each is NAME/NUMBER, a folder, or ".packed" for the data cache. If empty, all runs are listed.
  std::vector<std::string> remove;
};

// Throws Error if a run to delete is still running or does not exist.
void runs(const RunsOptions& options, std::ostream& out);

}  // namespace hemiola
