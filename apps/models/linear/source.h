// Loads the examples of the built-in linear models, `linear` and `lasso` (least squares with an L1
// penalty), from a file in LIBSVM's format, from tabular data such as CSV, or from a generator of
// synthetic data. Also *scores* files of the same format, which means that it computes a saved
// model's predictions for their examples.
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
  std::shared_ptr<NamedExamples> set;  // the training and test examples, and the feature names
  bool from_file = false;              // false if they are synthetic
  uint64_t digest = 0;                 // a hash of the examples
  // Named numbers that are saved with the model because ExampleSource::score needs them, such as
  // the mean of the labels.
  std::map<std::string, double> facts;

  // With TableUse::plain, which makes each numeric column of tabular data a single feature, this is
  // the number of features that encode numbers and dates. They come before all other features. In
  // all other cases it is 0.
  uint32_t plain_numbers = 0;

  // Parsed data can be cached on disk, and that cache can also hold results that are computed from
  // the training set. Returns the cache key for the result that is called `name`.
  CacheSource derived_source(const std::string& name) const;
  // Bundles these examples with `task`, the model and its training code (models/task.h).
  // REQUIRES: the task's first parameter matrix has a row for each feature, then one for the bias.
  LoadedTask with_task(std::unique_ptr<const Task> task) const;
};

// Examples whose labels are classes, for the softmax loss. Each example may have a weight in the
// loss.
struct LoadedClasses {
  // Owns the examples. It holds none if `train` refers to arrays that the calling program has
  // passed in (DataOptions::memory).
  std::shared_ptr<WeightedExamples> set;
  ExampleRows train;  // a view of the training examples
  // As in LoadedExamples.
  uint64_t digest = 0;
  std::map<std::string, double> facts;
};

class ExampleSource {
 public:
  // `use` decides how the numeric columns of tabular data become features: `plain` gives each
  // column one feature, and `linear` several, with which a linear model can fit a piecewise linear
  // curve.
  explicit ExampleSource(TableUse use = TableUse::linear) : use_(use) {}

  // Tells `s`, the parser of the user's configuration, which settings exist for the file format or
  // generator that `data` selects.
  void declare(Settings& s, const DataOptions& data);
  // `shape` has properties of the training run, such as its seed, and `run` is a parallel for loop.
  // Throws an Error that names the file and line if the data are invalid.
  LoadedExamples load(const DataOptions& data, LinearLoss loss, const RunShape& shape,
                      const Runner& run) const;
  // The same for the softmax loss. Besides LIBSVM's format, it reads examples that are given as
  // arrays of labels and feature values, in memory or in a safetensors file.
  LoadedClasses load_classes(const DataOptions& data, const RunShape& shape,
                             const Runner& run) const;
  // Writes the predictions for the file that `wanted` names, and returns a summary with metrics.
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
  // Generates synthetic examples.
  GeneratedExamples make(Generator generator, uint64_t seed, const Runner& run) const;

  TableUse use_;
  LibsvmOptions file_;  // the user's settings for LIBSVM's format
  // The settings of the three generators: for click prediction from categorical features, for
  // sparse logistic regression, and for the Lasso. `skew` is the exponent of the power law by which
  // features are drawn, and `signal` is the standard deviation of the true weights.
  SyntheticClicks clicks_{.skew = 1.1, .signal = 0.5};
  SyntheticLogistic sparse_;
  SyntheticRegression lasso_;
};

}  // namespace hemiola
