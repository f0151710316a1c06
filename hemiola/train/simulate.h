// Runs a job in the simulator: the same task, machines and worker code as a real run, on modelled
// computers and a modelled network, in virtual time.
#pragma once

#include <string>

#include "hemiola/config/flags.h"
#include "hemiola/core/state_machine.h"
#include "hemiola/report/progress.h"
#include "job/job.h"

namespace hemiola {

// An example costs a worker flags.ns_per_example of virtual time. REQUIRES: it is set. Returns how
// the job ended; the same seed gives the same run, bit by bit. Throws Error.
JobOver simulate(const Job& job, const Flags& flags, Progress& progress);

ClusterOptions simulated_cluster(const Job& job, uint32_t self, uint64_t instance);

}  // namespace hemiola
