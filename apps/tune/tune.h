// `hemiola tune`: hyperparameter search. Each built-in model lists the settings worth searching and
// their ranges (Model::search_ranges). A coordinate search (search.h) varies one setting at a time
// on a logarithmic scale, and each trial trains the model and evaluates it on held-out data. Once a
// trial has finished three epochs, it is stopped if it is worse than the best trial was after half
// as many epochs, and also worse than that trial's result.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "hemiola/core/metric.h"
#include "hemiola/events.h"
#include "job/job.h"
#include "job/job_text.h"

namespace hemiola {

// The result of a search.
struct TuningResult {
  struct Trial {
    // The settings that the trial adds to those of the job, such as "train.learning_rate=0.12".
    std::vector<std::string> settings;
    // The metric on held-out data. Its name is empty if the trial failed or was never evaluated.
    Metric quality;
  };
  Trial first, best;  // the first one has the job's own settings
  uint32_t trials = 0;
  // The limit on the epochs of each trial, which is set to fit the time budget. 0 means no limit.
  uint32_t epochs = 0;
  // The job has a fixed number of epochs above that limit, so it may do worse than the trials.
  bool job_has_more_epochs = false;
  // Describes the held-out data, for example "9966 held-out ratings".
  std::string evaluated_on;
};

// The *time budget* is the time that the whole search may take. This function returns the time used
// so far divided by the budget. The search ends when the result reaches 1.
using BudgetFractionUsed = std::function<double()>;

// `text` describes the training job as the user wrote it, as a list of settings. This searches the
// settings that the user has not set. Trials run in this process, even if the job is configured for
// several nodes. They write no files, except for the disk cache of parsed data (the setting
// data.cache). Each trial emits a TrialFinished event to `events`, and each new best result prints
// a line. Throws Error if there is nothing to search, no held-out data, or no trial that succeeded.
TuningResult tune(const JobText& text, const BudgetFractionUsed& budget_used, EventStream& events);

// The job that `text` describes, with the settings of the best trial added. If it has both
// validation and test data, it is evaluated on both, unless the user has given the setting
// train.evaluate_on.
Job tuned_job(JobText text, const TuningResult& tuned);

std::string result_text(const TuningResult& tuned);  // for people: "result:  rmse 0.88 on ..."
// The result as JSON. It includes `job_file`, the path of the file in which the caller has saved
// the tuned job.
std::string to_json(const TuningResult& tuned, const std::string& job_file);

}  // namespace hemiola
