// Loads the examples of the models `linear` and `lasso`, from a file in LIBSVM's format, from
// tabular data such as CSV, or from a generator of synthetic data. Also scores files of the same
// format with a saved model.
#pragma once

#include "data/generated/synthetic.h"
#include "data/tabular/example_arrays.h"
#include "data/tabular/examples.h"
#include "data/tabular/table_plan.h"
#include "models/linear/linear.h"
#include "models/model.h"

namespace hemiola {

struct LoadedExamples {
  std::shared_ptr<NamedExamples> set;
  bool from_file = false;
  uint64_t digest = 0;                  // a hash of the examples
  std::map<std::string, double> facts;  // saved with the model for ExampleSource::score

  // How many of the first features are unscaled numeric columns of tabular data.
  uint32_t plain_numbers = 0;

  // Identifies the entry `name` in the cache of parsed data, which is for data that are derived
  // from the training set.
  CacheSource worked_out(const std::string& name) const;
  // Combines these examples with their task, the model that trains on them (models/task.h).
  // REQUIRES: the task's first parameter table has a row for each feature, then one for the bias.
  LoadedTask with(std::unique_ptr<const Task> task) const;
};

// Examples whose labels are classes, for the softmax loss. They may have weights.
struct LoadedClasses {
  // Empty if `train` refers to the memory of the calling program (DataOptions::memory).
  std::shared_ptr<WeightedExamples> set;
  ExampleRows train;
  uint64_t digest = 0;
  std::map<std::string, double> facts;
};

class ExampleSource {
 public:
  explicit ExampleSource(TableUse use = TableUse::linear) : use_(use) {}

  void declare(Settings& s, const DataOptions& data);
  // `shape` describes the training run, and `run` supplies threads. Throws Error with file and
  // line.
  LoadedExamples load(const DataOptions& data, LinearLoss loss, const RunShape& shape,
                      const Runner& run) const;
  // The same for the softmax loss. It also reads arrays, from memory or from a safetensors file.
  LoadedClasses load_classes(const DataOptions& data, const RunShape& shape,
                             const Runner& run) const;
  ScoredFile score(const DataOptions& data, LinearLoss loss, const ModelReader& model,
                   const ScoreRequest& wanted) const;

 private:
  using Generator = DataOptions::Generator;

  // `before` has the feature names of the model that this run resumes, if any.
  void read(const DataOptions& data, LinearLoss loss, const Dictionary& before, const Runner& run,
            NamedExamples& into) const;
  void read_classes(const DataOptions& data, const Runner& run, WeightedExamples& into) const;
  LibsvmOptions file_options(const DataOptions& data, bool two_classes) const;
  GeneratedExamples make(Generator generator, uint64_t seed, const Runner& run) const;

  TableUse use_;  // the kind of model for which tabular data are encoded
  LibsvmOptions file_;
  SyntheticClicks clicks_{.skew = 1.1, .signal = 0.5};
  SyntheticLogistic sparse_;
  SyntheticRegression lasso_;
};

}  // namespace hemiola
