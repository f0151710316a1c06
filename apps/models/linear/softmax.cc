#include "models/linear/softmax.h"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <sstream>

#include "data/tabular/examples.h"
#include "hemiola/core/random.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

constexpr size_t kMaxSoftmaxClasses = 4096;
constexpr size_t kSoftmaxExamplesPerPart = 2048;  // examples that are evaluated together
constexpr size_t kSoftmaxRunLength = 8;           // the length of the runs of ExampleBlocks

float log_loss(float probability) { return -std::log(std::max(probability, 1e-30F)); }

// row = keep * row + by * slopes.
inline void scale_and_add_row(float* row, float keep, float by, std::span<const float> slopes) {
  // Clang ignores the alignment in a `using` declaration.
  typedef float Four __attribute__((vector_size(16), aligned(4), may_alias));
  size_t c = 0;
  for (; c + 4 <= slopes.size(); c += 4) {
    Four* const four = reinterpret_cast<Four*>(row + c);
    *four = keep * *four + by * *reinterpret_cast<const Four*>(&slopes[c]);
  }
  for (; c < slopes.size(); ++c) row[c] = keep * row[c] + by * slopes[c];
}

}  // namespace

SoftmaxForm SoftmaxForm::parse(const std::string& text, uint32_t features) {
  SoftmaxForm form{{}, std::vector<float>(features)};
  const size_t end = std::min(text.find('\n'), text.size());
  std::istringstream first(text.substr(0, end)), rest(text.substr(end));
  for (float label; first >> label;) form.classes.push_back(label);
  for (uint32_t feature; rest >> feature && feature < features;) rest >> form.centre[feature];
  return form;
}

std::string SoftmaxForm::text() const {
  std::ostringstream out;
  out.precision(9);
  for (size_t c = 0; c < classes.size(); ++c) out << (c > 0 ? " " : "") << classes[c];
  out << '\n';
  for (size_t f = 0; f < centre.size(); ++f) {
    if (centre[f] != 0) out << f << ' ' << centre[f] << '\n';
  }
  return out.str();
}

size_t SoftmaxForm::class_of(float label) const {
  size_t below = 0;
  for (const float other : classes) below += other < label;
  return below < classes.size() && classes[below] == label ? below : classes.size();
}

void to_probabilities(std::span<float> scores) {
  const float max_score = std::ranges::max(scores);
  float sum = 0;
  // The lower bound avoids denormal numbers, which are slow.
  for (float& score : scores) sum += score = std::exp(std::max(score - max_score, -30.0F));
  for (float& score : scores) score /= sum;
}

void SoftmaxQuality::add(std::span<double> sums, std::span<const float> probabilities,
                         size_t true_class) {
  if (true_class >= probabilities.size()) return;
  sums[0] += 1;
  sums[1] += log_loss(probabilities[true_class]);
  sums[2] += &*std::ranges::max_element(probabilities) == &probabilities[true_class];
}

std::vector<Metric> SoftmaxQuality::metrics(std::span<const double> sums) {
  if (sums[0] == 0) return {};
  return {{"log_loss", sums[1] / sums[0]}, {"accuracy", sums[2] / sums[0]}};
}

SoftmaxTask::SoftmaxTask(ExampleRows train, ExampleRows test, const LinearOptions& options)
    : WeightsTask(std::max(train.features(), test.features())),
      train_(std::move(train)),
      test_(std::move(test)),
      options_(options),
      blocks_(train_.rows(), kSoftmaxRunLength, std::min<size_t>(train_.rows() / 1024, 1024)),
      entries_per_example_(1 + static_cast<float>(train_.entries()) /
                                   static_cast<float>(std::max<size_t>(1, train_.rows()))) {
  HEMIOLA_CHECK(options.schedule.epochs > 0);
  find_classes();
  if (!train_.weights().empty()) {
    mean_weight_ =
        static_cast<float>(std::accumulate(train_.weights().begin(), train_.weights().end(), 0.0) /
                           static_cast<double>(train_.weights().size()));
    if (mean_weight_ == 0) throw Error("linear: all examples have the weight zero");
  }
  compute_feature_statistics();
  if (options_.rate == 0) options_.rate = 5 / std::sqrt(entries_per_example_);
  if (options_.batch == 0) options_.batch = kSoftmaxBatch;
  step_scaling_note_ = apply_step_scaling(
      options_, step_scaling_for_rows(options_.parallelism, options_.batch, true, train_.rows()));
}

void SoftmaxTask::find_classes() {
  std::vector<float>& classes = form_.classes;
  for (const float label : train_.labels()) {
    const auto at = std::ranges::lower_bound(classes, label);
    if (at == classes.end() || *at != label) classes.insert(at, label);
    if (classes.size() <= kMaxSoftmaxClasses) continue;
    throw Error(
        "linear: there are over 4096 different labels, which are too many classes for the softmax "
        "loss; use model.loss=squared for regression");
  }
  for (const float label : classes) require_exact_class(label);
  if (classes.size() < 2) throw Error("linear: the examples must have at least two classes");
}

void SoftmaxTask::compute_feature_statistics() {
  const ExampleRows& set = train_;
  struct Sums {
    double uses = 0;
    double count = 0, values = 0, squares = 0;  // of the examples whose weight is not 0
  };
  std::vector<Sums> by_feature(features_);
  for (size_t e = 0; e < set.rows(); ++e) {
    const bool counts = set.weights().empty() || set.weights()[e] > 0;
    set.for_entries(e, [&](uint32_t f, double x) {
      Sums& sums = by_feature[f];
      sums.uses += 1;
      if (counts) sums.count += 1, sums.values += x, sums.squares += x * x;
    });
  }
  form_.centre.resize(features_), feature_statistics_.resize(features_ + size_t{1});
  feature_statistics_.back().uses = static_cast<float>(set.rows());
  for (uint32_t f = 0; f < features_; ++f) {
    const auto [uses, count, values, squares] = by_feature[f];
    if (count == 0) continue;
    const double centre = uses == static_cast<double>(set.rows()) ? values / count : 0;
    const double variance = squares / count - centre * centre;
    const double squared_scale = std::max({variance, 1e-12 * centre * centre, 1e-16});
    form_.centre[f] = static_cast<float>(centre);
    if (form_.centre[f] != 0) centred_.push_back(Key{f});
    feature_statistics_[f] = {
        static_cast<float>(1 / std::sqrt(squared_scale)),
        static_cast<float>(1 / (uses * squared_scale * options_.c * mean_weight_)),
        static_cast<float>(uses)};
  }
}

std::vector<TableSpec> SoftmaxTask::tables() const {
  const auto outputs = static_cast<uint32_t>(form_.columns());
  return {
      weights_table(outputs, /*adagrad=*/true, adagrad_initial_sum_factor(options_.parallelism))};
}

MergePlan SoftmaxTask::merge_plan() const {
  std::vector<float> uses;
  for (const Feature& feature : feature_statistics_) uses.push_back(feature.uses);
  return adagrad_merge_plan(
      options_.rate * entries_per_example_ / static_cast<float>(form_.columns()), std::move(uses));
}

BlockPlan SoftmaxTask::plan(uint32_t) const {
  BlockPlan plan = blocks_.plan();
  plan.in_order = true;  // the rate falls from block to block
  return plan;
}

// Calls use(example, entries, probabilities). The entries are the example's features followed by
// the bias, and there is a probability for each class.
template <class Use>
void SoftmaxTask::for_probabilities(const ExampleRows& set, std::span<const uint32_t> examples,
                                    Access access, Parameters& params, Use use) const {
  const auto direct = params.direct(kLinearWeights);
  // All training examples have every centred feature, but a test example may lack one. So for test
  // examples, each centre is subtracted in an additional entry.
  const bool is_test_set = &set != &train_;
  const auto each_entry = [&](uint32_t e, auto&& take) {
    const float* const centre = is_test_set || centred_.empty() ? nullptr : form_.centre.data();
    set.for_entries(e, [&](uint32_t f, float x) { take(f, centre ? x - centre[f] : x); });
    if (is_test_set) {
      for (const Key f : centred_) take(f.value, -form_.centre[f.value]);
    }
    take(features_, 1.0F);
  };
  std::vector<float*> rows;
  if (!direct) {
    std::vector<Key> keys;
    for (const uint32_t e : examples)
      each_entry(e, [&](uint32_t f, float) { keys.push_back(Key{f}); });
    rows.resize(keys.size());
    params.rows(kLinearWeights, keys, access, rows);
  }
  auto fetched = rows.begin();
  std::vector<Entry> entry_buffer;
  std::vector<float> scores(form_.classes.size());
  for (const uint32_t e : examples) {
    entry_buffer.resize(std::max(entry_buffer.size(), set.max_entries(e) + centred_.size() + 1));
    Entry* end = entry_buffer.data();
    float first_score = 0;  // the score in the first column
    each_entry(e, [&](uint32_t f, float x) {
      float* const row = direct ? direct->base + f * direct->stride : *fetched++;
      first_score += x * row[0];
      *end++ = {row, x, f};
    });
    const std::span<const Entry> entries(entry_buffer.data(), end);
    if (scores.size() == 2) {
      scores[0] = 0, scores[1] = first_score;
    } else {
      std::ranges::fill(scores, 0.0F);
      for (const Entry& entry : entries)
        scale_and_add_row(scores.data(), 1, entry.value, {entry.row, scores.size()});
    }
    to_probabilities(scores);
    use(e, entries, std::span(scores));
  }
}

void SoftmaxTask::learn(std::span<const Entry> entries, std::span<const float> slopes, float rate,
                        Latches& latches) const {
  const float slopes_squared_norm =
      std::inner_product(slopes.begin(), slopes.end(), slopes.begin(), 0.0F);
  const auto update_row = [&](const Entry& entry,
                              std::span<const float> derivatives) __attribute__((always_inline)) {
    const Feature statistics = feature_statistics_[entry.feature];
    const float x = entry.value * statistics.inverse_scale;
    const float root = std::sqrt(entry.row[derivatives.size()] += x * x * slopes_squared_norm);
    const float inverse_denominator = 1 / (root + rate * statistics.penalty);
    scale_and_add_row(entry.row, 1 - rate * statistics.penalty * inverse_denominator,
                      -rate * x * statistics.inverse_scale * inverse_denominator, derivatives);
  };
  // Two classes have one column. When the compiler knows that, the loop takes half the time.
  if (const float slope = slopes[0]; slopes.size() == 1 && !latches.needed()) {
    for (const Entry& entry : entries) update_row(entry, {&slope, 1});
    return;
  }
  for (const Entry& entry : entries) {
    LatchGuard guard(latches, entry.row);
    update_row(entry, slopes);
  }
}

LossSum SoftmaxTask::train(const Work& work, Parameters& params) const {
  std::vector<uint32_t> examples = blocks_.examples_in(blocks_.runs_of(work.block));
  Random random(mix(options_.seed, work.epoch, work.block));
  shuffle(examples, random);
  const double progress =
      (work.epoch + (work.block + 0.5) / blocks_.count()) / options_.schedule.epochs;
  const auto rate = static_cast<float>(options_.rate * std::max(1e-4, 1 - progress));
  Latches& latches = params.latches(kLinearWeights);
  LossSum loss{0, static_cast<double>(examples.size())};
  const auto step = [&](uint32_t e, std::span<const Entry> entries,
                        std::span<float> probabilities) {
    const size_t true_class = form_.class_of(train_.labels()[e]);
    const float weight = train_.weights().empty() ? 1 : train_.weights()[e] / mean_weight_;
    loss.sum += weight * log_loss(probabilities[true_class]);
    probabilities[true_class] -= 1;
    for (float& slope : probabilities) slope *= weight;
    learn(entries, probabilities.last(form_.columns()), rate, latches);
  };
  for (std::span<const uint32_t> left = examples; !left.empty();) {
    const size_t batch = std::min<size_t>(left.size(), options_.batch);
    for_probabilities(train_, left.first(batch), Access::write, params, step);
    params.step(batch);
    left = left.subspan(batch);
  }
  return loss;
}

uint32_t SoftmaxTask::evaluation_parts() const {
  return static_cast<uint32_t>((evaluation_set().rows() + kSoftmaxExamplesPerPart - 1) /
                               kSoftmaxExamplesPerPart);
}

void SoftmaxTask::evaluate(uint32_t part, Parameters& params, std::span<double> sums) const {
  std::vector<uint32_t> examples(
      std::min(kSoftmaxExamplesPerPart, evaluation_set().rows() - part * kSoftmaxExamplesPerPart));
  std::iota(examples.begin(), examples.end(), part * kSoftmaxExamplesPerPart);
  for_probabilities(
      evaluation_set(), examples, Access::read, params, [&](uint32_t e, auto, auto probabilities) {
        SoftmaxQuality::add(sums, probabilities, form_.class_of(evaluation_set().labels()[e]));
      });
}

}  // namespace hemiola
