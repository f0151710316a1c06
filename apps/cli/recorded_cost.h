// Finds the computing time per example for `hemiola sim JOB`, which the simulator needs to advance
// virtual time. It comes from the record of an earlier real run of the same job.
#pragma once

#include <optional>
#include <string>

#include "job/job.h"

namespace hemiola {

struct RecordedCost {
  double ns_per_example = 0;
  std::string run;  // the folder of the run that has measured it
};

// Looks in `runs` for the newest real run with the same model, optimizer and kind of data. Looking
// up rows costs more than indexing an array, so it must also have had one node if the job has one,
// and several if the job has several.
std::optional<RecordedCost> recorded_cost(const Job& job, const std::string& runs);

}  // namespace hemiola
