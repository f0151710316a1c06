// One trial of a search for hyperparameters (tune.h): trains a model with the settings of a Job, to
// see how well it learns. It runs in this process and leaves no file.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "hemiola/events.h"
#include "job/job.h"

namespace hemiola {

struct TrialRun {
  std::vector<EpochRecord> epochs;  // the times and metrics of each complete epoch
  // The epoch whose model the command `hemiola train` would save: the best one if the job uses
  // early stopping, and otherwise the last one that was evaluated. Empty if there is none.
  std::optional<EpochRecord> result;
  std::string error;  // why training failed; empty if it did not
};

// A callback that receives the epochs so far. It is called after each epoch and several times a
// second. The trial ends when it returns false.
using ShouldContinue = std::function<bool(std::span<const EpochRecord>)>;

// `loaded` holds the job's data and its model's training code. Of the events that training emits,
// only Progress (the periodic update on the current epoch) is forwarded to `events`.
// REQUIRES: the job is configured for one node (process).
TrialRun run_trial(const Job& job, const LoadedTask& loaded, const ShouldContinue& should_continue,
                   EventStream& events);

}  // namespace hemiola
