#include "models/dense/scores.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "data/images/images.h"
#include "data/tabular/table.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/kernels/vec.h"
#include "models/dense/net.h"
#include "models/dense/table.h"
#include "models/predictor.h"

namespace hemiola {
namespace {

constexpr size_t kScoringBatch = 100, kExamplesPerScoringPart = 1000;

class SavedNet {
 public:
  SavedNet(const DenseOptions& options, const ModelReader& model)
      : shape{number(model, "height"), number(model, "width"), number(model, "channels")},
        classes(number(model, "classes")) {
    if (classes == 0) manifest_contradicts(model, "it has no classes");
    layers = dense_layers(shape, options.filters, options.hidden, classes);
    const auto& tables = model.manifest().tables;
    for (size_t l = 0; l < tables.size(); ++l) {
      if (tables.size() != layers.size() || tables[l].rows != layers[l].rows() ||
          tables[l].columns != layers[l].outputs) {
        manifest_contradicts(model, "the sizes of its tables do not match its layers");
      }
      values_.push_back(model.values(tables[l]));
      weights.push_back({nullptr, values_[l].data.data(), values_[l].columns});
    }
  }

  const DenseImageShape shape;
  const uint32_t classes;
  std::vector<DenseLayer> layers;
  std::vector<RowPlaces> weights;  // by layer

 private:
  static uint32_t number(const ModelReader& model, const char* name) {
    return static_cast<uint32_t>(fact(model, name));
  }

  std::vector<Matrix> values_;
};

struct BestClass {
  size_t label = 0;
  float probability = 0;
};

BestClass best_of(std::span<const float> scores) {
  const auto best = std::max_element(scores.begin(), scores.end());
  float sum = 0;
  for (const float score : scores) sum += std::exp(score - *best);
  return {static_cast<size_t>(best - scores.begin()), 1 / sum};
}

// Classifies all examples, and computes the metrics if they have labels. `add(text, best)` appends
// the line of output for one example.
template <class Add>
ScoredFile score_all(const SavedNet& saved, const DenseExamples& examples, bool has_labels,
                     const ScoreRequest& wanted, const Add& add) {
  const auto score = [&](size_t at, size_t end, std::string& text, std::span<double> sums) {
    DenseNet net(saved.layers, kernels_for<DenseKernels>(), kScoringBatch);
    std::vector<uint8_t> batch(kScoringBatch);
    for (; at < end; at += kScoringBatch) {
      const auto labels = std::span(batch).first(std::min(kScoringBatch, end - at));
      examples.fill(at, labels, net.input());
      net.forward(saved.weights, labels.size());
      for (size_t i = 0; i < labels.size(); ++i) add(text, best_of(net.scores(i)));
      if (!has_labels) continue;
      const DenseNet::Outcome found = net.outcome(labels);
      sums[0] += found.correct;
      sums[1] += found.loss;
      sums[2] += static_cast<double>(labels.size());
    }
  };
  const auto sums = write_scores(examples.size(), kExamplesPerScoringPart, 3, wanted, score);
  ScoredFile scored;
  scored.quality = dense_metrics(sums);
  scored.evaluated = static_cast<uint64_t>(sums[2]);
  return scored;
}

// Returns the names of the features: those of the first table's rows, except the last (the bias).
Dictionary features_of(const ModelReader& model) {
  const Dictionary rows = model.names(model.manifest().tables[0]);
  Dictionary features;
  for (uint32_t f = 0; f + 1 < rows.size(); ++f) features.add(rows.name(f));
  return features;
}

}  // namespace

ScoredFile dense_scores(const DenseOptions& options, const ModelReader& model,
                        const ScoreRequest& wanted) {
  const SavedNet saved(options, model);
  const Images set = read_images_to_score(wanted.path);
  const DenseImageShape& shape = saved.shape;
  if (set.height != shape.height || set.width != shape.width || set.channels != shape.channels) {
    const auto text = [](const auto& s) {
      return fmt::format("{} x {} x {}", s.height, s.width, s.channels);
    };
    throw Error("images of " + wanted.path + " are " + text(set) +
                ", but the model was trained on " + text(shape));
  }
  DenseScale scale;
  for (uint32_t c = 0; c < shape.channels; ++c) {
    scale.mean.push_back(static_cast<float>(fact(model, fmt::format("mean_{}", c))));
    scale.deviation.push_back(static_cast<float>(fact(model, fmt::format("deviation_{}", c))));
  }
  const ScoreLines lines({"class", "probability"}, wanted.json);
  ScoredFile scored =
      score_all(saved, DenseBatches({set.pixels, set.labels}, shape, scale),
                set.classes > 0 && set.classes <= saved.classes, wanted,
                [&](std::string& text, const BestClass& best) {
                  lines.add(text, {static_cast<float>(best.label), best.probability});
                });
  scored.examples = "images";
  return scored;
}

ScoredFile dense_table_scores(const DenseOptions& options, const LibsvmOptions* libsvm,
                              const ModelReader& model, const ScoreRequest& request) {
  const SavedNet saved(options, model);
  const DenseColumns columns(model.known());
  if (columns.classes.size() != saved.classes || columns.mean.size() != saved.shape.channels ||
      saved.shape.height != 1 || saved.shape.width != 1) {
    manifest_contradicts(model, "its number of classes or inputs does not match known.txt");
  }
  DenseTable file;
  file.skipped.gaps.emplace();
  const ScoreRequest wanted = with_gaps(request, *file.skipped.gaps);
  const ScoreLines lines({"class", "probability"}, wanted.json);
  if (libsvm) {
    read_sparse_to_score(wanted.path, *libsvm, wanted.run, columns.classes, file);
  } else {
    file.names = features_of(model);
    file.form = columns.form;
    if (read_table_to_score(wanted.path, wanted.run, file, columns.classes)) {
      wanted.write(lines.header());
    }
  }
  uint64_t unlabelled = 0;
  for (const float label : file.test.label) {
    unlabelled += std::isnan(label);
    file.test_class.push_back(std::isnan(label) ? 0 : static_cast<uint8_t>(label));
  }
  ScoredFile scored =
      score_all(saved, DenseRecords(file.test, file.test_class, columns), unlabelled == 0, wanted,
                [&](std::string& text, const BestClass& best) {
                  lines.add(text, columns.classes[best.label], {best.probability});
                });
  scored.examples = "examples";
  if (unlabelled < file.test.rows()) scored.unlabelled = unlabelled;
  scored.note = file.description_suffix;
  return scored;
}

}  // namespace hemiola
