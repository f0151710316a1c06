// `hemiola runs`: lists the runs in the folder `runs` with their sizes and results, and deletes
// them.
#pragma once

#include <iosfwd>
#include <string>
#include <vector>

namespace hemiola {

struct RunsOptions {
  // The runs to delete, each given as NAME/NUMBER or as a folder. If empty, all runs are listed.
  std::vector<std::string> remove;
};

// Throws Error if a run to delete is still running or does not exist.
void runs(const RunsOptions& options, std::ostream& out);

}  // namespace hemiola
