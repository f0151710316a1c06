// `hemiola runs`: lists the runs in the folder `runs` with their sizes and results, and deletes
// them.
#pragma once

#include <iosfwd>
#include <string>
#include <vector>

namespace hemiola {

struct RunsOptions {
  std::vector<std::string> remove;  // NAME/7 or a folder; empty: list all
};

// Throws Error if a run to delete is still running or does not exist.
void runs(const RunsOptions& options, std::ostream& out);

}  // namespace hemiola
