// Takes the computing time per example for `hemiola sim JOB` from a real run of a similar job.
#pragma once

#include <optional>
#include <string>

#include "job/job.h"

namespace hemiola {

struct RecordedCost {
  double ns_per_example = 0;
  std::string run;  // the folder of the run that has measured it
};

// Uses the newest real run in `runs` with the same model settings, optimizer and training data. The
// run and the job must both have one node or both have several, because a single node indexes a
// plain array, which is faster than looking up rows.
std::optional<RecordedCost> recorded_cost(const Job& job, const std::string& runs);

}  // namespace hemiola
