// Loads the examples of the models `linear` and `lasso` from LIBSVM files, tabular data or a
// generator, and scores files of the same format.
#pragma once

#include <optional>

#include "data/generated/synthetic.h"
#include "data/tabular/example_arrays.h"
#include "data/tabular/examples.h"
#include "data/tabular/table_plan.h"
#include "models/linear/linear.h"
#include "models/model.h"

namespace hemiola {

struct LoadedExamples {
  std::shared_ptr<NamedExamples> set;
  bool from_file = false;  // false if they are synthetic
  uint64_t digest = 0;
  // Saved with the model for ExampleSource::score().
  std::map<std::string, double> facts;

  // With TableUse::plain, how many leading features encode numbers and dates; otherwise 0.
  uint32_t plain_numbers = 0;

  // The cache key for a result that is computed from the training set.
  CacheSource derived_source(const std::string& name) const;
  // REQUIRES: the task's first table has a row for each feature, then one for the bias.
  LoadedTask with_task(std::unique_ptr<const Task> task) const;
};

// Weighted examples for the softmax loss.
struct LoadedClasses {
  // Holds no examples if `train` refers to the caller's arrays (DataOptions::memory).
  std::shared_ptr<WeightedExamples> set;
  ExampleRows train;  // a view of the training examples
  uint64_t digest = 0;
  std::map<std::string, double> facts;
};

class ExampleSource {
 public:
  explicit ExampleSource(TableUse use = TableUse::linear) : use_(use) {}

  void declare(Settings& s, const DataOptions& data);
  // Throws Error for invalid data.
  LoadedExamples load(const DataOptions& data, LinearLoss loss, const RunShape& shape,
                      const Runner& run) const;
  // The same for the softmax loss. It also reads arrays, in memory or in a safetensors file.
  LoadedClasses load_classes(const DataOptions& data, const RunShape& shape,
                             const Runner& run) const;
  ScoredFile score(const DataOptions& data, LinearLoss loss, const ModelReader& model,
                   const ScoreRequest& wanted) const;

 private:
  using Generator = DataOptions::Generator;

  // `before` has the feature names of the model that this run resumes, if any. `mean`, if set, is
  // subtracted from numeric labels in place of their own mean.
  void read(const DataOptions& data, LinearLoss loss, const Dictionary& before,
            std::optional<double> mean, const Runner& run, NamedExamples& into) const;
  void read_classes(const DataOptions& data, const Runner& run, WeightedExamples& into) const;
  LibsvmOptions file_options(const DataOptions& data, bool two_classes) const;
  GeneratedExamples make(Generator generator, uint64_t seed, const Runner& run) const;

  TableUse use_;
  LibsvmOptions file_;  // the user's settings for LIBSVM's format
  // The settings of the generators.
  SyntheticClicks clicks_{.skew = 1.1, .signal = 0.5};
  SyntheticLogistic sparse_;
  SyntheticRegression lasso_;
};

}  // namespace hemiola
