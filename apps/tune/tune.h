// Finds good values for the settings that decide how well a model learns (Model::searched), by
// training with them.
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

struct Tuned {
  struct Trial {
    std::vector<std::string> settings;  // beside those of the job: "train.learning_rate=0.12"
    Metric quality;                     // without a name: training failed
  };
  Trial first, best;  // the first one has the job's own settings
  uint32_t trials = 0;
  uint32_t epochs = 0;       // in each, where the time did not allow more; 0: as many as help
  std::string evaluated_on;  // "9966 held-out ratings"
};

// The part of the time for the search that has passed; from 1 on it ends.
using TimePassed = std::function<double()>;

// Trains in this process, whatever the job says about machines, and writes nothing but a line for
// each trial that is better than all before. Searches what the user has not named. Throws Error
// if there is nothing to search, nothing to judge by, or no result.
Tuned tune(const JobText& text, const TimePassed& passed, EventStream& events);

// The same job with the best settings.
Job tuned_job(JobText text, const Tuned& tuned);

std::string result_text(const Tuned& tuned);  // for people: "result:  rmse 0.88 on ..."
std::string to_json(const Tuned& tuned, const std::string& job_file);

}  // namespace hemiola
