// Finds the computing time per example for `hemiola sim JOB`, which the simulator needs to advance
// virtual time. The value comes from the step times that an earlier real (not simulated) run of a
// similar job has saved in its output folder.
#pragma once

#include <optional>
#include <string>

#include "job/job.h"

namespace hemiola {

struct RecordedCost {
  double ns_per_example = 0;
  std::string run;  // the folder of the run that has measured it
};

// Looks in the folder `runs` for the newest real run with the same model settings, optimizer and
// training data (the same path, or the same kind of synthetic data) as `job`. The run and the job
// must also either both use a single node or both use several. This is because a single node keeps
// the model's parameters in a plain array, whereas several nodes must look them up, which is
// slower. Returns nothing if there is no such run.
std::optional<RecordedCost> recorded_cost(const Job& job, const std::string& runs);

}  // namespace hemiola
