// Makes what the workers share, tables, replicas and samplers, from a job and its task.
#pragma once

#include <memory>
#include <vector>

#include "hemiola/average/replicas/replica.h"
#include "hemiola/table/rows/options.h"
#include "hemiola/table/rows/sampling.h"
#include "job/job.h"
#include "models/task.h"

namespace hemiola {

// The task's tables with the job's schemes and placements. Throws Error for an unknown table.
std::vector<TableOptions> table_options(const Job& job, const Task& task);

// The replicas of a node's workers; nullptr under schemes of tables. `speeds`: for codec "auto".
std::unique_ptr<ReplicaSet> replicas_for(const Job& job, const Task& task, const Place& place,
                                         std::vector<CodecSpeed> speeds);

// The task's distributions, drawn from as the job says.
Sampling sampling_of(const Job& job, const Task& task);

}  // namespace hemiola
