// The description of a job that trains one of Hemiola's built-in models: the settings of the engine
// (the library that distributes the training), the data, the model and the training schedule. All
// values have been validated, and defaults have been filled in.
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

// The default number of epochs of a job that has no metric by which it could stop early.
inline constexpr uint32_t kEpochsWithoutEvaluation = 10;

struct TrainOptions {
  // If this is 0, make_job() sets it to the model's default. If that is 0 too, training stops when
  // the held-out metric no longer improves, or after kEpochsWithoutEvaluation if there is no such
  // metric.
  uint32_t epochs = 0;
  uint32_t evaluate_every = 1;  // epochs between evaluations; 0: only after the last
  bool save = true;             // write the trained model to disk
  bool scaling = true;          // adapt batch size and learning rate to the number of workers
};

struct Job {
  // How the nodes cooperate. It also holds the text of the settings from which the fields below
  // were parsed.
  EngineSettings engine;
  DataOptions data;
  std::string model_name = "mf";       // the setting model.kind; "mf" is matrix factorisation
  std::shared_ptr<const Model> model;  // the kind of model with its settings, not its weights
  TrainOptions train;
  // For printing: all settings that have an effect in this job. Those whose keys have the same
  // prefix, such as "model.", share a line.
  std::string effective_settings;
  // The same, but only those that the user has changed from the default.
  std::string non_default_settings;
};

// Throws Error for an unknown key, an impossible value, or settings that contradict each other.
// The message says where the setting was written and what would be right.
// `replicas_fit` says whether a node has the memory for complete copies (replicas) of the model.
Job make_job(const JobText& text, bool replicas_fit = true);
// Returns `job` as make_job() would have built it with `replicas_fit` false. Unless the user has
// chosen how the nodes synchronise, each node then stores only a part of the model's parameters.
Job without_replicas(const Job& job);

// The settings that decide which data are read and how, as lines "key = value".
std::string data_settings(const Job& job);

// Reads or generates the data and sets up the task, which is the model's training code for these
// data. `run` executes independent parts of this work, possibly in parallel. `inherited` is what a
// resumed run inherits from the earlier one, such as the names of the users or words that its model
// knows. Throws Error.
//
// Parsed data are cached on disk. The job's settings determine the cache's folder, how much of it
// may be in memory at a time, and which cache is used (data_settings()). The remaining options come
// from `cache`. Inputs smaller than `cache.min_bytes` are not cached. With several nodes, this
// threshold is lowered to 4 MiB if it is higher: the nodes on one machine share a cache instead of
// each parsing the data, so caching pays off for smaller inputs.
LoadedTask load_task(const Job& job, const Runner& run, CacheOptions cache = {},
                     InheritedState inherited = {});

// Throws Error if a file of the test or validation set is also a training file. A set that
// includes all training files is allowed, because evaluating on all of the training data is
// deliberate. load_task() checks this too, but cannot notice the overlap once the files
// have been copied to another machine. Missing files are ignored.
void require_separate_evaluation_files(const DataOptions& data);

// Returns all settings that a job with this model has, each with its key, its allowed values and a
// description. Each points to the field of `job` or `model` that holds its value, so these must
// outlive the result. REQUIRES: job.data.kind (the type of data) and job.data.generator (which
// synthetic data to make, if any) are set.
Settings settings_of(Job& job, Model& model);

}  // namespace hemiola
