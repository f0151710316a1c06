#include "models/linear/scores.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdlib>
#include <limits>

#include "data/tabular/table.h"
#include "hemiola/unstable/core/text/number_text.h"
#include "hemiola/unstable/kernels/vec.h"
#include "models/linear/quality.h"
#include "models/linear/softmax.h"
#include "models/predictor.h"

namespace hemiola {
namespace {

constexpr size_t kRowsInPart = 1 << 14;

class LinearScorer {
 public:
  LinearScorer(LinearLoss loss, const ModelReader& model, bool json)
      : quality(loss),
        lines({loss == LinearLoss::logistic ? "probability" : "score"}, json),
        is_classifier_(loss == LinearLoss::logistic),
        weights_(model.values(model.table("weights"))),
        mean_(fact_or(model, "mean", 0)) {}

  uint32_t features() const { return weights_.rows - 1; }
  float weight(uint32_t feature) const { return weights_.data[feature]; }

  // Appends one example's prediction to `text`, and adds it to the metrics' `sums` if it has a
  // label. `sum` is the dot product of the weights and the example's values. `label` is NaN if
  // there is no label; for a classifier it is otherwise -1 or +1.
  void add(double sum, float label, std::string& text, std::span<double> sums) const {
    sum += weight(features()) + mean_;
    const auto score = static_cast<float>(sum);
    lines.add(text, {is_classifier_ ? static_cast<float>(1 / (1 + std::exp(-sum))) : score});
    if (!std::isnan(label)) quality.add(sums, score, label);
  }

  ScoredFile scored(std::span<const double> sums) const {
    return {.examples = "examples",
            .quality = quality.metrics(sums),
            .evaluated = static_cast<uint64_t>(sums[0])};
  }

  const LinearQuality quality;
  const ScoreLines lines;

 private:
  const bool is_classifier_;
  const Matrix weights_;
  const double mean_;  // the mean label, which training has subtracted
};

// Training may renumber very sparse features, and then keeps their original indices as the rows'
// names (name_sparse_features()). Returns these indices by row, counted from 0 and in ascending
// order. The result is empty if the rows have no names.
std::vector<uint32_t> original_feature_indices(const Dictionary& names, uint32_t first_index) {
  std::vector<uint32_t> numbers;
  for (uint32_t row = 0; row + 1 < names.size(); ++row) {
    const std::string_view name = names.name(row);
    uint32_t number = 0;
    std::from_chars(name.data(), name.data() + name.size(), number);
    numbers.push_back(number - first_index);
  }
  return numbers;
}

// Writes the likeliest class of each example, and its probability. Returns SoftmaxQuality's sums.
std::vector<double> write_classes(const SparseExamples& set, const ModelReader& model,
                                  const ScoreRequest& wanted) {
  const Matrix weights = model.values(model.table("weights"));
  const uint32_t features = weights.rows - 1;
  const SoftmaxForm form = SoftmaxForm::parse(model.known(), features);
  if (form.columns() != weights.columns)
    manifest_contradicts(model, "the classes in known.txt do not match the columns of `weights`");
  const auto add = [&](std::span<float> scores, float x, uint32_t row) {
    vec().axpy(scores.last(weights.columns).data(), x, weights.row(row).data(), weights.columns);
  };
  // The scores of an example whose features are all 0.
  std::vector<float> base_scores(form.classes.size());
  for (uint32_t f = 0; f <= features; ++f) add(base_scores, f < features ? -form.centre[f] : 1, f);
  const ScoreLines lines({"class", "probability"}, wanted.json);
  const auto score = [&](size_t e, size_t end, std::string& text, std::span<double> sums) {
    for (std::vector<float> scores; e < end; ++e) {
      scores = base_scores;
      for (uint64_t i = set.offset[e]; i < set.offset[e + 1] && set.index[i] < features; ++i) {
        add(scores, set.value.empty() ? 1 : set.value[i], set.index[i]);
      }
      to_probabilities(scores);
      const auto best = std::ranges::max_element(scores);
      lines.add(text, {form.classes[best - scores.begin()], *best});
      SoftmaxQuality::add(sums, scores, form.class_of(set.label[e]));
    }
  };
  return write_scores(set.rows(), 4096, SoftmaxQuality::kSums, wanted, score);
}

ScoredFile class_scores(LibsvmOptions options, const ModelReader& model,
                        const ScoreRequest& wanted) {
  options.to_score = true;
  const LibsvmFile file = read_libsvm(wanted.path, options, wanted.run);
  const auto sums = write_classes(file.examples, model, with_gaps(wanted, *file.skipped.gaps));
  const auto evaluated = static_cast<uint64_t>(sums[0]);
  return {.examples = "examples",
          .quality = SoftmaxQuality::metrics(sums),
          .evaluated = evaluated,
          .unlabelled = evaluated > 0 ? file.examples.rows() - evaluated : 0};
}

}  // namespace

ScoredFile sparse_scores(LinearLoss loss, LibsvmOptions options, const ModelReader& model,
                         const ScoreRequest& request) {
  options.classify = false;
  if (loss == LinearLoss::softmax) return class_scores(options, model, request);
  struct Part : LibsvmPart {
    std::string text;
    std::vector<double> metric_sums;
    uint64_t unlabelled = 0;
    float first_unknown_label = 0;
  };
  SkippedLines skipped;
  skipped.gaps.emplace();
  const ScoreRequest wanted = with_gaps(request, *skipped.gaps);
  const LinearScorer scorer(loss, model, wanted.json);
  const ExamplesForm form(model.known());
  const float negative = leading_number<float>(form.negative),
              positive = leading_number<float>(form.positive);
  const auto numbers =
      original_feature_indices(model.names(model.table("weights")), options.first_index);
  const auto weight = [&](uint32_t feature) {
    if (!numbers.empty()) {
      const auto at = std::lower_bound(numbers.begin(), numbers.end(), feature);
      if (at == numbers.end() || *at != feature) return 0.0F;
      feature = static_cast<uint32_t>(at - numbers.begin());
    }
    return feature < scorer.features() ? scorer.weight(feature) : 0;
  };
  const auto label_of = [&](float label) {
    if (loss == LinearLoss::squared) return label;
    return label == positive ? 1 : label == negative ? -1 : std::numeric_limits<float>::quiet_NaN();
  };
  std::vector<double> metric_sums(scorer.quality.sums());
  uint64_t unlabelled = 0;
  float first_label = 0;
  Chunks file(wanted.path);
  parse_lines<Part>(
      file, wanted.run,
      [&](std::string_view text, bool, Part& part) {
        parse_libsvm(text, options, part);
        part.text.clear();
        part.metric_sums.assign(metric_sums.size(), 0);
        part.unlabelled = 0;
        size_t at = 0;
        for (size_t example = 0; example < part.label.size(); ++example) {
          double sum = 0;
          for (const size_t end = at + part.lengths[example]; at < end; ++at) {
            sum += static_cast<double>(part.value[at]) * weight(part.index[at]);
          }
          const float label = label_of(part.label[example]);
          scorer.add(sum, label, part.text, part.metric_sums);
          // Files without real labels often have 0 in their place, so that is not reported.
          if (std::isnan(label) && part.label[example] != 0 && part.unlabelled++ == 0) {
            part.first_unknown_label = part.label[example];
          }
        }
      },
      [&](const Part& part) {
        wanted.write(part.text);
        for (size_t i = 0; i < metric_sums.size(); ++i) metric_sums[i] += part.metric_sums[i];
        if (unlabelled == 0) first_label = part.first_unknown_label;
        unlabelled += part.unlabelled;
      },
      &skipped);
  ScoredFile scored = scorer.scored(metric_sums);
  scored.unlabelled = unlabelled;
  if (unlabelled > 0) scored.label = number_text(first_label);
  return scored;
}

ScoredFile table_scores(LinearLoss loss, const ModelReader& model, const ScoreRequest& request) {
  const LinearScorer scorer(loss, model, request.json);
  NamedExamples file;
  file.skipped.gaps.emplace();
  const ScoreRequest wanted = with_gaps(request, *file.skipped.gaps);
  file.names = model.names(model.table("weights"));
  file.form = model.known();
  std::vector<float> means;
  for (double mean; !std::isnan(mean = fact_or(model, mean_fact(means.size()).c_str(), NAN));) {
    means.push_back(static_cast<float>(mean));
  }
  const TableUse use = means.empty() ? TableUse::linear : TableUse::plain;
  if (read_table_to_score(wanted.path, wanted.run, file, {}, use)) {
    wanted.write(scorer.lines.header());
  }
  for (size_t i = 0; i < file.test.value.size(); ++i) {
    const uint32_t j = file.test.index[i];
    if (j < means.size() && std::isnan(file.test.value[i])) file.test.value[i] = means[j];
  }
  const SparseExamples& rows = file.test;
  ScoredFile scored = scorer.scored(
      write_scores(rows.rows(), kRowsInPart, scorer.quality.sums(), wanted,
                   [&](size_t row, size_t end, std::string& text, std::span<double> sums) {
                     for (; row < end; ++row) {
                       double sum = 0;
                       for (uint64_t i = rows.offset[row]; i < rows.offset[row + 1]; ++i) {
                         const double value = rows.value.empty() ? 1 : rows.value[i];
                         sum += scorer.weight(rows.index[i]) * value;
                       }
                       scorer.add(sum, rows.label[row], text, sums);
                     }
                   }));
  if (scored.evaluated > 0) scored.unlabelled = rows.rows() - scored.evaluated;
  scored.note = file.description_suffix;
  return scored;
}

}  // namespace hemiola
