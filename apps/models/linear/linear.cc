#include "models/linear/linear.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <new>
#include <string>
#include <utility>

#include "hemiola/core/random.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/kernels/vec.h"
#include "models/divergence.h"
#include "models/linear/feature_redundancy.h"
#include "models/linear/pass.h"
#include "models/linear/quality.h"

namespace hemiola {
namespace {

// AdaGrad's initial sum of squared gradients. It shortens the first steps, whose gradients are
// large.
constexpr float kInitialAdagradSum = 1;

// The length of the runs of ExampleBlocks. Large data get longer runs, which a disk reads faster.
size_t run_length_for(size_t rows, size_t block_examples) {
  constexpr size_t kLargeDataRows = 1 << 19;
  return std::clamp<size_t>(std::min(rows, block_examples) / (rows < kLargeDataRows ? 256 : 32), 16,
                            4096);
}

void check_row(const char* which, const SparseSpans& data, size_t row, uint32_t features,
               bool is_classification) {
  const auto fail = [&](const std::string& what) {
    throw Error(fmt::format("linear: {} example {}{}", which, row, what));
  };
  const uint64_t begin = data.offset[row], end = data.offset[row + 1];
  HEMIOLA_CHECK(begin <= end && end <= data.index.size());
  for (uint64_t i = begin; i < end; ++i) {
    if (data.index[i] >= features) {
      fail(fmt::format(" has feature {}, but there are {}", data.index[i], features));
    }
    if (i > begin && data.index[i] <= data.index[i - 1])
      fail(": its feature indices must be in strictly ascending order");
  }
  if (is_classification && data.label[row] != 1 && data.label[row] != -1) {
    fail(
        fmt::format(" has the label {:f}; the logistic loss needs -1 or 1 (model.loss = "
                    "\"squared\" accepts any label)",
                    data.label[row]));
  }
}

LinearOptions with_defaults(LinearOptions o, size_t rows, std::string& scaling_text) {
  if (!(o.rate >= 0)) throw Error("linear: train.learning_rate must not be negative");
  if (!(o.l1 >= 0)) throw Error("linear: model.l1 must not be negative");
  if (o.rate == 0) o.rate = o.default_rate();
  if (!(o.l2 >= 0)) o.l2 = o.loss == LinearLoss::logistic ? 3e-6f : 0;
  // With large batches, workers that update the same weights at the same time overshoot together.
  if (o.batch == 0) o.batch = static_cast<uint32_t>(std::clamp<size_t>(rows / 2048, 64, 512));
  if (o.block_examples == 0) {
    o.block_examples = static_cast<uint32_t>(std::clamp<size_t>(rows / 256, 1024, 1 << 20));
  }
  scaling_text = apply_step_scaling(
      o, step_scaling_for_rows(o.parallelism, o.batch, o.optimizer == Optimizer::adagrad, rows));
  return o;
}

// All weights are 0, and the bias is the log-odds of the classes. Otherwise the first steps would
// learn the odds through whichever weights their examples have. Each node would do so with other
// rare features, which keep that noise.
std::shared_ptr<const float> initial_logistic_weights(const LinearData& data, uint64_t positives) {
  // Unlike those of a vector, these zeros take no memory.
  auto* weights = static_cast<float*>(std::calloc(data.features + size_t{1}, sizeof(float)));
  if (!weights) throw std::bad_alloc();
  // Laplace's rule keeps the odds finite if a class has no examples.
  const auto odds =
      static_cast<double>(positives + 1) / static_cast<double>(data.train.rows() - positives + 1);
  weights[data.features] = static_cast<float>(std::log(odds));
  return {weights, [](float* allocated) { std::free(allocated); }};
}

}  // namespace

// Makes only one pass, because the data may be larger than the memory.
void count(const LinearData& data, const LinearOptions& options, LinearCounts& counts) {
  constexpr size_t kRowsPerCheck = 8192;
  const bool is_classification = options.loss == LinearLoss::logistic;
  counts.uses.resize(data.features);
  for (const SparseSpans* d : {&data.train, &data.test}) {
    const size_t rows = d->rows();
    const bool is_training_set = d == &data.train;
    HEMIOLA_CHECK(rows == 0 || d->offset.size() == rows + 1);
    HEMIOLA_CHECK(d->value.empty() || d->value.size() == d->index.size());
    for (size_t r = 0; r < rows; ++r) {
      if (d->on_disk && r % kRowsPerCheck == 0) {
        const SparseExamples::Rows next[] = {{r, std::min(rows, r + kRowsPerCheck)}};
        d->on_disk->check(next);
      }
      check_row(is_training_set ? "training" : "test", *d, r, data.features, is_classification);
      const uint64_t begin = d->offset[r], end = d->offset[r + 1];
      counts.longest = std::max(counts.longest, end - begin);
      counts.positives += is_training_set && d->label[r] > 0;
      for (uint64_t i = begin; is_training_set && i < end; ++i) ++counts.uses[d->index[i]];
    }
  }
}

LinearTask::LinearTask(const LinearData& data, const LinearOptions& options,
                       const LinearCounts& counts)
    : WeightsTask(data.features),
      options_(with_defaults(options, data.train.rows(), step_scaling_note_)),
      data_(data),
      blocks_(data.train.rows(), run_length_for(data.train.rows(), options_.block_examples),
              data.train.rows() / options_.block_examples),
      kernels_(kernels_for<LinearKernels>()),
      longest_(counts.longest) {
  HEMIOLA_CHECK(options.loss != LinearLoss::softmax);
  if (data.train.rows() == 0) throw Error("linear: there are no examples to train on");
  for (const SparseSpans* set : {&data.train, &data.test}) {
    if (set->on_disk) set->on_disk->disable_read_ahead();
  }
  if (options_.loss == LinearLoss::logistic) {
    initial_weights_ = initial_logistic_weights(data, counts.positives);
  }
  if (options_.parallelism.merges) uses_.assign(counts.uses.begin(), counts.uses.end());
  if (options_.l1 == 0 && options_.l2 == 0) return;
  const auto rows = static_cast<float>(data.train.rows());
  for (const uint32_t uses : counts.uses) {
    penalty_.push_back(uses > 0 ? rows / static_cast<float>(uses) : 0);
  }
}

LinearTask::LinearTask(const LinearData& data, const LinearOptions& options)
    : LinearTask(data, options, [&] {
        LinearCounts counts;
        count(data, options, counts);
        return counts;
      }()) {}

std::vector<TableSpec> LinearTask::tables() const {
  const float squares = kInitialAdagradSum * data_.unit * data_.unit *
                        adagrad_initial_sum_factor(options_.parallelism);
  TableSpec table = weights_table(1, options_.optimizer == Optimizer::adagrad, squares);
  if (initial_weights_) {
    table.init.kind = Initialiser::Kind::given;
    table.init.given = initial_weights_.get();
  }
  return {table};
}

MergePlan LinearTask::merge_plan() const {
  constexpr size_t kSampleSize = 16384;  // examples
  if (options_.optimizer != Optimizer::adagrad) return {};
  const SparseSpans& data = data_.train;
  std::vector<uint32_t> sample;
  for (uint32_t block = 0; block < blocks_.count() && sample.size() < kSampleSize; ++block) {
    if (data.on_disk) {
      const auto runs = blocks_.runs_of(block);
      data.on_disk->fetch(runs);
      data.on_disk->check(runs);
    }
    const std::vector<uint32_t> more = examples_of(block, 0);
    sample.insert(sample.end(), more.begin(), more.end());
  }
  sample.resize(std::min(sample.size(), kSampleSize));
  const auto examples = static_cast<float>(data.rows());
  const float entries_per_example = static_cast<float>(data.index.size()) / examples;
  float redundancy =
      std::max(entries_per_example / 6, 2 * feature_redundancy(data, sample, data_.features));
  std::vector<float> uses(uses_.begin(), uses_.end());
  std::vector<float> mean = mean_example(data, sample, data_.features);
  uses.resize(data_.features + 1, examples), mean.push_back(1);  // the bias
  std::vector<float> curvature;
  if (options_.loss == LinearLoss::squared) {
    curvature = mean_squares(data, sample, data_.features + 1);
    curvature.back() = 1;
    for (size_t k = 0; k < uses.size(); ++k) curvature[k] *= uses[k];
    // The gradients of the squared loss are unbounded, so many nodes oscillate unless they stay
    // closer to their mean.
    redundancy *=
        std::clamp(std::sqrt(static_cast<float>(options_.parallelism.workers) / 4), 1.0F, 2.5F);
  }
  MergePlan plan = adagrad_merge_plan(options_.rate * data_.unit * redundancy, std::move(uses));
  plan.mean_example = std::move(mean);
  plan.curvature = std::move(curvature);
  return plan;
}

double LinearTask::baseline_loss() const {
  const auto labels = data_.train.label;
  double sum = 0, squares = 0;
  for (const float label : labels) sum += label, squares += double{label} * label;
  const auto n = static_cast<double>(labels.size());
  if (options_.loss == LinearLoss::squared) return (squares - sum * sum / n) / n / 2;
  const double positive_fraction = std::clamp((1 + sum / n) / 2, 1e-9, 1 - 1e-9);
  return -positive_fraction * std::log(positive_fraction) -
         (1 - positive_fraction) * std::log(1 - positive_fraction);
}

BlockPlan LinearTask::plan(uint32_t) const {
  BlockPlan plan = blocks_.plan();
  plan.in_order = options_.schedule.has_warmup();
  return plan;
}

std::vector<uint32_t> LinearTask::examples_of(uint32_t block, uint32_t epoch) const {
  std::vector<SparseExamples::Rows> runs = blocks_.runs_of(block);
  Random random(mix(options_.seed, epoch, block));
  shuffle(runs, random);
  return blocks_.examples_in(runs);
}

LinearStep LinearTask::step_for(const Work& work) const {
  const bool adagrad = options_.optimizer == Optimizer::adagrad;
  const float rate =
      options_.rate * options_.schedule.at(work.epoch, (work.block + 1.0) / blocks_.count());
  return {adagrad, adagrad ? rate * data_.unit : rate, options_.l1, options_.l2,
          adagrad && options_.loss == LinearLoss::squared};
}

LossSum LinearTask::train(const Work& work, Parameters& params) const {
  const auto [block, epoch, next, last] = work;
  HEMIOLA_CHECK(block < blocks_.count());
  if (const SparseExamples* on_disk = data_.train.on_disk) {
    const auto runs = blocks_.runs_of(block);
    on_disk->fetch(runs);
    if (next) on_disk->fetch(blocks_.runs_of(*next));
    on_disk->check(runs);
  }
  const auto examples = examples_of(block, epoch);
  const double sum = train_batches(examples, step_for(work), params);
  require_finite_loss(sum, "linear", epoch, options_.rate, options_.parallelism,
                      " or scale the values of the data down");
  return {sum, static_cast<double>(examples.size())};
}

template <class Numbers>
double LinearTask::train_batch(std::span<const uint32_t> batch, size_t count,
                               const LinearPass::Rows& rows, Numbers numbers, Latches& latches,
                               LinearPass& pass) const {
  const size_t ahead = pass.ahead();
  double sum = 0, product = 1;
  for (size_t i = 0; i < count; ++i) {
    // Prefetch in three stages: the example's offset, then its row numbers, then its rows.
    if (i % 8 == 0 && i + 6 * ahead + 8 < batch.size()) {
      __builtin_prefetch(&data_.train.offset[batch[i + 6 * ahead + 8]]);
      __builtin_prefetch(&data_.train.label[batch[i + 6 * ahead + 8]]);
    }
    if (i + 3 * ahead < batch.size()) __builtin_prefetch(numbers(i + 3 * ahead));
    if (i + ahead < batch.size()) pass.prefetch(batch[i + ahead], numbers(i + ahead), rows);
    const ExampleLoss loss =
        loss_of(options_.loss, pass.score(batch[i], numbers(i), rows), data_.train.label[batch[i]]);
    pass.learn(loss.slope, rows, latches);
    sum += loss.plain;
    product *= loss.factor;
    if (product > 1e200) sum += std::log(std::exchange(product, 1));
  }
  return sum + std::log(product);
}

double LinearTask::train_batches(std::span<const uint32_t> left, const LinearStep& step,
                                 Parameters& params) const {
  const SparseSpans& data = data_.train;
  LinearPass pass(kernels_, step, data, penalty_, longest_);
  Latches& latches = params.latches(kLinearWeights);
  const auto next_batch = [&] {
    const auto batch = left.first(std::min<size_t>(options_.batch, left.size()));
    left = left.subspan(batch.size());
    return batch;
  };
  double sum = 0;
  if (const auto direct = params.direct(kLinearWeights)) {
    const LinearPass::Rows rows{{nullptr, direct->base, direct->stride},
                                direct->base + data_.features * direct->stride};
    while (!left.empty()) {
      const auto rest = left, batch = next_batch();
      const auto numbers = [&](size_t i) { return data.index.data() + data.offset[rest[i]]; };
      sum += train_batch(rest, batch.size(), rows, numbers, latches, pass);
      params.step(batch.size());
    }
    return sum;
  }
  LinearFetch fetch(kLinearWeights, Key{data_.features});
  auto batch = next_batch();
  fetch.find(data, batch);
  while (!batch.empty()) {
    fetch.fetch(params, Access::write);
    const auto upcoming = next_batch();
    if (!upcoming.empty()) {
      fetch.find(data, upcoming);
      params.prefetch(kLinearWeights, fetch.keys(), 1, 2);
    }
    const auto numbers = [&](size_t i) { return fetch.places(i); };
    sum += train_batch(batch, batch.size(), {{fetch.at()}, fetch.bias()}, numbers, latches, pass);
    params.step(batch.size());
    batch = upcoming;
  }
  return sum;
}

}  // namespace hemiola
