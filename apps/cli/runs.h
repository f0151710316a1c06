// The command `hemiola runs`, which lists training runs with their sizes on disk and their loss and
// other metrics, or deletes some of them. A *run* is one execution of a training job. Its model,
// checkpoints and metrics are in the folder runs/NAME/NUMBER, where NAME is the job's name and
// NUMBER counts its runs.
#pragma once

#include <iosfwd>
#include <string>
#include <vector>

namespace hemiola {

struct RunsOptions {
  // The runs to delete, each given as NAME/NUMBER or as a folder. The name ".packed" stands for the
  // cache of parsed data. If this is empty, all runs are listed.
  std::vector<std::string> remove;
};

// Executes the command and prints its output to `out`. Throws Error if a run to delete is still
// running or does not exist.
void runs(const RunsOptions& options, std::ostream& out);

}  // namespace hemiola
