// The interface of all models. Everything about one model is in its folder: its settings, how its
// data are read, the task, the kernels, and its answers. To add a model, add a folder and a line in
// models/list.h.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "data/cache/data_cache.h"
#include "data/files/lines.h"
#include "data/hold_out.h"
#include "data/options.h"
#include "hemiola/core/text/settings.h"
#include "hemiola/storage/model_store.h"
#include "models/predictor.h"
#include "models/scores.h"
#include "models/step_scaling.h"
#include "models/task.h"

namespace hemiola {

// What a resumed run knows already.
struct Learnt {
  // By table, the names of its rows. Those that no example has any more stay in the model
  // (data/ratings/keep_names.h).
  std::vector<Dictionary> names;
  std::map<std::string, double> facts;  // Task::facts of the run that it resumes
  std::string model;                    // the folder of that run's model, which may not be there
  std::map<std::string, std::string> settings = {};  // of that run, with the values that it chose

  const Dictionary& rows(size_t table) const {
    static const Dictionary none;
    return table < names.size() ? names[table] : none;
  }
};

// What a model needs to know of the run.
struct RunShape {
  uint64_t seed = 1;
  uint32_t workers = 1;     // on all nodes
  Parallelism parallelism;  // of what these workers learn
  uint32_t epochs = 1;
  CacheOptions packed;  // where packed copies of the data are kept
  Learnt learnt;
};

// A task, with the data that it refers to.
struct LoadedTask {
  std::shared_ptr<const void> data;
  std::unique_ptr<const Task> task;
  std::string description;  // "900 k ratings to train on, 100 k to test; 6000 users, 4000 items"
  std::vector<RowNames> names;  // by table; empty where rows have only numbers
  std::string evaluated_on;     // what the metrics are of: "9.9 k held-out ratings"
  uint64_t digest = 0;          // of all examples, the same on nodes with the same data
  std::function<void(uint64_t examples)> was_read;  // called after each block; may be empty
  std::map<std::string, double> facts = {};         // more than Task::facts() has
  bool solves = false;  // its metrics have to_gain, which ends a run (trainer/early_stopping.h)
  // By key, the values that load() has chosen for settings that were left on "auto". They are saved
  // with checkpoints and the model as if the user had set them.
  std::map<std::string, std::string> chosen_settings = {};

  bool holds_out() const { return evaluated_on != kOnTraining; }
  RowNames row_names(TableId table) const {
    return table.value < names.size() ? names[table.value] : RowNames();
  }
};

// A number in the job file that decides how well a model learns, and where its best values lie. The
// middle (of the logarithms) is the first guess where the job has none.
struct SearchRange {
  std::string key;
  double low, high;
};

// One model's settings, and what it makes of them.
class Model {
 public:
  virtual ~Model() = default;

  virtual DataForm form() const = 0;
  virtual bool learns_from(const DataOptions& data) const { return has_form(data, form()); }
  // Adds its settings in [model] and [train], and those in [data] that its reader needs.
  virtual void declare(Settings& s, const DataOptions& data) = 0;
  // Chooses what the user left open. Throws Error for settings that contradict each other.
  virtual void complete(DataOptions&) {}
  // Whether load() chooses this setting from the data when it is "auto". A resumed run must then
  // keep the value in Learnt::settings, because the data may have grown.
  virtual bool chooses_from_data(std::string_view /*key*/) const { return false; }
  // Passes over the data, where nobody says how many. 0: until it predicts held-out data no better.
  virtual uint32_t usual_epochs() const { return 0; }
  // Epochs between two evaluations, where nobody says how many.
  virtual uint32_t usual_evaluate_every() const { return 1; }
  // Its rows hold whole numbers, of which none may be rounded or lost.
  virtual bool is_exact() const { return false; }
  // Whether the mean of several replicas is a sensible model.
  virtual bool can_average() const { return true; }
  // Each step changes all values, not only a few rows.
  virtual bool is_dense() const { return false; }
  // Its tasks have pieces, which workers can lend each other.
  virtual bool rotates() const { return false; }
  // Which settings `hemiola tune` tries; those that matter most come first.
  virtual std::vector<SearchRange> searched() const { return {}; }
  // Throws Error if workers that share in this way cannot learn it with these settings.
  virtual void check(const Parallelism&) const {}

  // Reads or generates the data. Throws Error with file and line.
  virtual LoadedTask load(const DataOptions& data, const RunShape& shape,
                          const Runner& run) const = 0;

  // Answers questions to a saved model, whose settings `this` and `data` have. The default answers
  // what all models can: neighbours and analogies. Throws Error for a question that this model
  // cannot answer.
  virtual std::unique_ptr<Predictor> predictor(const DataOptions& data,
                                               const PredictOptions& question,
                                               const ModelReader& model) const;

  // Scores the examples of a file, which is read as training data of this kind are; labels may be
  // missing. `this` and `data` have the saved model's settings. The default throws Error: there
  // is nothing to score. So does a file that cannot be read.
  virtual ScoredFile score(const DataOptions& data, const ModelReader& model,
                           const ScoreRequest& wanted) const;
};

RowNames names_of(const Dictionary& names);  // `names` must outlive it

}  // namespace hemiola
