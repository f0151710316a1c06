// A job of the built-in trainer: the engine's settings, the data, the model and the training
// schedule, as checked and complete values.
//
// make_job() builds it from what the user wrote (job_text.h), and it does not change afterwards:
//
//   const Job job = make_job({"model.kind=mf", "data.train=ratings.csv", "cluster.nodes=4"});
//   const LoadedTask task = load_task(job, runner);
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
  uint32_t epochs = 0;          // 0: stop early, when the held-out metric no longer improves
  uint32_t evaluate_every = 1;  // epochs between evaluations; 0: only after the last
  bool save = true;             // write the trained model to disk
  bool scaling = true;          // adapt batch size and learning rate to the number of workers
};

struct Job {
  EngineSettings engine;  // how the nodes cooperate; also has the text of all settings below
  DataOptions data;
  std::string model_name = "mf";
  std::shared_ptr<const Model> model;  // the kind of model with its settings, not its weights
  TrainOptions train;
  std::string in_force;  // for printing: all settings that have an effect, a line per section
  std::string unusual;   // the same, but only those that the user has changed from the default
};

// Throws Error for an unknown key, an impossible value, or settings that contradict each other.
// The message says where the setting was written and what would be right.
// `replicas_fit` says whether a node has the memory for complete copies (replicas) of the model.
Job make_job(const JobText& text, bool replicas_fit = true);
// The same job for a model whose replicas do not fit into a node. Unless the user has named a
// synchronisation scheme, it then has one that spreads the rows over the nodes.
Job without_replicas(const Job& job);

// The settings that decide what is read, as lines "key = value".
std::string data_settings(const Job& job);

// Reads or generates the data and sets up the task, which is the model's training code for these
// data. `run` runs functions, possibly in parallel. Parsed data are cached on disk, and `cache`
// supplies those options of that cache that are not settings of the job. `learnt` is what a resumed
// run inherits from the earlier one. Throws Error.
LoadedTask load_task(const Job& job, const Runner& run, CacheOptions cache = {},
                     Learnt learnt = {});

// Declares all settings of a job with this model. They point into `job` and `model`, which must
// outlive them. REQUIRES: the fields `kind` and `generator` of job.data are set.
Settings settings_of(Job& job, Model& model);

}  // namespace hemiola
