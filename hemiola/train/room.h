// Whether a node has the memory for what its scheme keeps.
#pragma once

#include <cstdint>

#include "job/job.h"
#include "models/task.h"

namespace hemiola {

// What this process may use, by its control group and the machine.
uint64_t memory_of_machine();

// Where replicas are averaged, each node has the whole model several times. Throws Error if it
// does not fit.
void check_memory(const Job& job, const Task& task, uint64_t memory);

}  // namespace hemiola
