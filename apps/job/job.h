// The validated settings of a job that trains a built-in model, with all defaults filled in.
// make_job() builds them from what the user wrote, and they do not change afterwards.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "data/options.h"
#include "hemiola/engine_settings.h"
#include "hemiola/unstable/core/text/settings.h"
#include "models/model.h"

namespace hemiola {

class JobText;

inline constexpr uint32_t kEpochsWithoutEvaluation = 10;

struct TrainOptions {
  // If this is 0, make_job() sets it to the model's default. If that is 0 too, training stops when
  // the held-out metric no longer improves, or after kEpochsWithoutEvaluation if there is no such
  // metric.
  uint32_t epochs = 0;
  uint32_t evaluate_every = 1;  // epochs between evaluations; 0: only after the last
  bool save = true;
  bool scaling = true;  // adapt batch size and learning rate to the number of workers
};

struct Job {
  // Also holds the text of the settings from which the fields below were parsed.
  EngineSettings engine;
  DataOptions data;
  std::string model_name = "mf";       // model.kind
  std::shared_ptr<const Model> model;  // the kind of model with its settings, not its weights
  TrainOptions train;
  // These two are for printing, and have a line for each section.
  std::string effective_settings;
  std::string non_default_settings;
};

// What the data have shown that the default scheme must do without.
enum class Avoided : uint8_t { nothing, replicas, rotation };

// Throws Error for an unknown key, an impossible value, or settings that contradict each other.
Job make_job(const JobText& text, Avoided avoided = Avoided::nothing);
// Returns `job` as make_job() would have built it with `avoided`.
Job without(Avoided avoided, const Job& job);

// The settings that decide which data are read and how, as lines "key = value".
std::string data_settings(const Job& job);

// Reads or generates the data and sets up the task. Throws Error.
//
// The job overrides the folder, memory budget and settings of `cache`. With several nodes,
// `cache.min_bytes` is lowered to at most 4 MiB.
LoadedTask load_task(const Job& job, const Runner& run, CacheOptions cache = {},
                     InheritedState inherited = {});

// Throws Error if a file of the test or validation set is also a training file. A set that
// includes all training files is allowed, because evaluating on all of the training data is
// deliberate. load_task() checks this too, but cannot notice the overlap once the files
// have been copied to another machine. Missing files are ignored.
void require_separate_evaluation_files(const DataOptions& data);

// The result points into `job` and `model`, which must outlive it.
// REQUIRES: job.data.kind and job.data.generator are set.
Settings settings_of(Job& job, Model& model);

}  // namespace hemiola
