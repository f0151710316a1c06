// The interface of a built-in model, which declares its settings, loads data into a Task, and makes
// predictions. To add a model, add a folder and a line in models/list.h.
//
// For training, the calls are declare(), then complete() and check() once the user's values are
// set, then load(). For predictions they are declare(), and then predictor() or score() with the
// settings that were saved.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "data/cache/data_cache.h"
#include "data/files/lines.h"
#include "data/hold_out.h"
#include "data/options.h"
#include "hemiola/unstable/core/text/settings.h"
#include "hemiola/unstable/storage/model_reader.h"
#include "models/predictor.h"
#include "models/scores.h"
#include "models/step_scaling.h"
#include "models/task.h"

namespace hemiola {

// The pairs of a user and an item that a saved recommender was trained on.
struct EarlierPairs {
  Dictionary names;    // of the saved model's rows: the users, followed by the items
  uint32_t users = 0;  // how many of these rows are users
  std::string known;   // the pairs as text (known_items.h); empty if there are none
  // Whether that model also has rows whose pairs `known` may lack, because they come from a still
  // earlier model or were added after training.
  bool has_kept_rows = false;
};

// What a run inherits from the one that it resumes. It is empty for a new run.
struct InheritedState {
  // The row names of each table. Names that the new data lack still get a row (keep_names.h).
  std::vector<Dictionary> names;
  std::map<std::string, double> facts;
  // The folder of that run's model. It may not exist, and only some nodes know it.
  std::string model_folder = {};
  EarlierPairs pairs = {};  // empty unless Model::inherits_pairs()
  // That run's settings, including the values that it chose for those that were set to "auto".
  std::map<std::string, std::string> settings = {};

  const Dictionary& rows(size_t table) const {
    static const Dictionary none;
    return table < names.size() ? names[table] : none;
  }
};

// What a model needs to know about the run in order to load its data and create its Task.
struct RunShape {
  uint64_t seed = 1;
  uint32_t workers = 1;  // on all nodes
  Parallelism parallelism;
  uint32_t epochs = 1;
  CacheOptions cache;
  InheritedState inherited;
};

// A task, with the data that it refers to.
struct LoadedTask {
  std::shared_ptr<const void> data;
  std::unique_ptr<const Task> task;
  std::string description;  // "900 k ratings to train on, 100 k to test; 6000 users, 4000 items"
  std::vector<RowNames> names;  // by table; empty where rows have only numbers
  std::string evaluated_on;     // the evaluation data: "9.9 k held-out ratings"
  // A hash of all examples, to check that nodes have the same data. 0 if none was computed.
  uint64_t digest = 0;
  // Called after a worker has trained on a range of examples, so that the pages of memory-mapped
  // data files can be released. May be empty.
  std::function<void(uint64_t examples)> on_examples_read;
  // Saved with the model, in addition to Task::facts().
  std::map<std::string, double> facts = {};
  // If set, the run ends when the metric `to_gain`, the estimated fraction by which the objective
  // can still fall, is at most 1e-10.
  bool solves_to_convergence = false;
  // The settings that were left on "auto", with the values that load() has chosen. They are saved
  // with checkpoints and the model as if the user had set them.
  std::map<std::string, std::string> chosen_settings = {};
  // Empty unless the scheme is `rotate` and would learn badly from these data.
  std::string why_not_rotate = {};

  std::map<std::string, double> all_facts() const;
  bool holds_out() const { return evaluated_on != kTrainingDataText; }
  RowNames row_names(TableId table) const {
    return table.value < names.size() ? names[table.value] : RowNames();
  }
};

class Model {
 public:
  virtual ~Model() = default;

  virtual DataForm form() const = 0;
  virtual bool learns_from(const DataOptions& data) const { return has_form(data, form()); }
  // Declares its settings in [model] and [train], and those in [data] that its reader needs.
  virtual void declare(Settings& s, const DataOptions& data) = 0;
  // Chooses values for settings that the user has left unset. Throws Error for settings that
  // contradict each other.
  virtual void complete(DataOptions&) {}
  // Whether load() chooses this setting from the data when it is "auto". A resumed run must then
  // keep the value in InheritedState::settings, because the data may have grown.
  virtual bool chooses_from_data(std::string_view /*key*/) const { return false; }
  // Whether it is a recommender, which needs InheritedState::pairs when it is resumed.
  virtual bool inherits_pairs() const { return false; }
  // The names of the InheritedState::facts that a resumed run must keep, because the saved
  // parameters fit only these values. An example is a mean that is subtracted from the labels.
  virtual std::vector<std::string> inherited_facts() const { return {}; }
  // The default of train.epochs. 0 means early stopping: train until the held-out metric no longer
  // improves. Without held-out data, the trainer then uses a fixed number.
  virtual uint32_t default_epochs() const { return 0; }
  virtual uint32_t default_evaluate_every() const { return 1; }
  // Whether its parameters are counts, as in a topic model, so that no update may be rounded by
  // compression or lost by lock-free writes.
  virtual bool is_exact() const { return false; }
  // Whether the mean of several separately trained copies is a sensible model.
  virtual bool can_average() const { return true; }
  // Whether each step changes all parameters, and not only a few rows.
  virtual bool is_dense() const { return false; }
  // Whether it supports the scheme `rotate`, which requires Task::partitions().
  virtual bool rotates() const { return false; }
  // Whether it trains faster with the placement `intent` than with `static`.
  virtual bool gains_from_intents() const { return false; }
  // Throws Error if the model cannot be trained with this kind of parallelism and these settings.
  virtual void check(const Parallelism&) const {}

  // Reads or generates the data. Throws Error, naming the file and line that cannot be read.
  virtual LoadedTask load(const DataOptions& data, const RunShape& shape,
                          const Runner& run) const = 0;

  // `this` and `data` hold the saved model's settings. The default answers nearest neighbours and
  // analogies. Throws Error for a query that this model does not support.
  virtual std::unique_ptr<Predictor> predictor(const DataOptions& data,
                                               const PredictOptions& question,
                                               const ModelReader& model) const;

  // Scores a file that has the format of the training data, but may lack labels. Throws Error if it
  // cannot be read, or if the model cannot score examples, which is the default.
  virtual ScoredFile score(const DataOptions& data, const ModelReader& model,
                           const ScoreRequest& wanted) const;
};

// Throws the Error with which record_and_check_classes() refuses data.
[[noreturn]] void refuse_other_classes();

// A classifier's weights belong to the classes by position. So this saves a hash of `classes` in
// the facts of `loaded`, and throws Error if the resumed run has saved another.
void record_and_check_classes(std::span<const std::string> classes, const InheritedState& inherited,
                              LoadedTask& loaded);

// The same check, for a node that learns of the resumed run after it has loaded its data.
void require_same_classes(const std::map<std::string, double>& saved_facts,
                          const LoadedTask& loaded);

// `names` must outlive the result.
RowNames names_of(const Dictionary& names);

}  // namespace hemiola
