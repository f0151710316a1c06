// A run of a job in this process that leaves nothing behind: shows what the job's settings are
// worth.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "hemiola/report/progress.h"
#include "hemiola/report/summary.h"
#include "job/job.h"

namespace hemiola {

struct TrialRun {
  std::vector<EpochRecord> epochs;    // those that are complete
  std::optional<EpochRecord> result;  // the one whose model `train` would keep, of those evaluated
  std::string failed;                 // why training failed; empty: it did not
};

// Hears the epochs so far after each of them, and many times a second; the run ends when it is
// false. One worker calls it.
using GoesOn = std::function<bool(std::span<const EpochRecord>)>;

// `progress` gets the live line and nothing else. REQUIRES: the job has one node and saves nothing.
TrialRun run_trial(const Job& job, const LoadedTask& loaded, const GoesOn& goes_on,
                   Progress& progress);

}  // namespace hemiola
