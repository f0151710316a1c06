// A job: all settings of a run, as values. make_job() makes it from what somebody wrote
// (job_text.h); it does not change afterwards.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "data/options.h"
#include "hemiola/core/text/settings.h"
#include "hemiola/engine_settings.h"
#include "models/model.h"

namespace hemiola {

class JobText;

struct TrainOptions {
  uint32_t epochs = 0;          // 0: until the model predicts held-out data no better
  uint32_t evaluate_every = 1;  // epochs; 0: only the last
  bool save = true;
  bool scaling = true;  // of steps, by the number of workers
};

struct Job {
  EngineSettings engine;  // also lists all settings by key, including those below
  DataOptions data;
  std::string model_name = "mf";
  std::shared_ptr<const Model> model;
  TrainOptions train;
  std::string in_force;
  std::string unusual;  // those of in_force that somebody has set to another value than the default
};

// Throws Error for an unknown key, an impossible value, or settings that contradict each other.
// The message says where the setting was written and what would be right.
Job make_job(const JobText& text);

// The settings that decide what is read, as lines "key = value".
std::string data_settings(const Job& job);

// Reads or makes the data and sets up the task. `packed`: what the job does not say itself;
// `learnt`: as in RunShape. Throws Error.
LoadedTask load_task(const Job& job, const Runner& run, CacheOptions packed = {},
                     Learnt learnt = {});

// All settings that a job with this model has. They point into `job` and `model`, which must
// outlive them. REQUIRES: data.kind and data.generator are set.
Settings settings_of(Job& job, Model& model);

}  // namespace hemiola
