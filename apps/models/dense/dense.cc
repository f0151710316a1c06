#include "models/dense/dense.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "hemiola/core/random.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/kernels/vec.h"
#include "models/dense/net.h"
#include "models/divergence.h"

namespace hemiola {
namespace {

constexpr uint32_t kTestImagesInPart = 1000, kTestBatch = 100;

void check_labels(const char* what, const DenseImages& images, const DenseData& data) {
  HEMIOLA_CHECK(images.pixels.size() == images.size() * data.shape.values());
  for (size_t i = 0; i < images.size(); ++i) {
    if (images.labels[i] >= data.classes) {
      throw Error(
          fmt::format("dense: label {} of {} image {} is out of range: there are {} classes",
                      images.labels[i], what, i, data.classes));
    }
  }
}

DenseInput input_of(const DenseData& data, const DenseOptions& options) {
  if (data.train.size() == 0) throw Error("dense: there are no images to train on");
  check_labels("training", data.train, data);
  check_labels("test", data.test, data);
  const DenseScale scale = DenseScale::of(data.train.pixels, data.shape.channels);
  DenseInput input{
      std::make_unique<DenseBatches>(data.train, data.shape, scale, options.augmentation),
      std::make_unique<DenseBatches>(data.test, data.shape, scale),
      data.shape,
      data.classes,
      {},
      {},
      {}};
  for (size_t c = 0; c < scale.mean.size(); ++c) {
    input.facts[fmt::format("mean_{}", c)] = scale.mean[c];
    input.facts[fmt::format("deviation_{}", c)] = scale.deviation[c];
  }
  return input;
}

void check(const DenseOptions& o) {
  if (o.batch == 0 || o.batch > 65'536) {
    throw Error(
        fmt::format("dense: train.batch_size must be between 1 and 65536, not {}", o.batch));
  }
  if (!(o.rate >= 0) || !(o.l2 >= 0) || !(o.clip >= 0)) {
    throw Error("dense: train.learning_rate, model.l2 and train.clip must not be negative");
  }
  if (!(o.momentum >= 0 && o.momentum < 1)) {
    throw Error(
        fmt::format("dense: train.momentum must be at least 0 and below 1, not {:f}", o.momentum));
  }
  if (o.nesterov && o.momentum == 0) {
    throw Error("dense: train.nesterov needs train.momentum; 0.9 is usual");
  }
  if (!(o.dropout >= 0 && o.dropout < 1)) {
    throw Error("dense: model.dropout must be at least 0 and below 1");
  }
  if (o.dropout > 0 && o.hidden.empty()) {
    throw Error("dense: model.dropout needs a hidden layer, but model.hidden is empty");
  }
}

DenseStep::Kind kind_of(const DenseOptions& o) {
  using Kind = DenseStep::Kind;
  if (o.optimizer == Optimizer::adagrad) return Kind::adagrad;
  if (o.optimizer == Optimizer::adam) return Kind::adam;
  return o.momentum == 0 ? Kind::sgd : o.nesterov ? Kind::nesterov : Kind::momentum;
}

// Between two merges a node trains alone, and the net diverges if its steps are too large. So steps
// are scaled for a limited number of nodes: 16 at the default learning rate with momentum, and 4 at
// twice that rate. A second bound keeps workers * rate / batch at or below 0.2 / 16.
Parallelism parallelism_for_steps(const DenseOptions& o) {
  constexpr float kDefaultRate = 0.2F / 64;  // per example, including the effect of momentum
  Parallelism parallelism = o.parallelism;
  if (!parallelism.merges || o.optimizer != Optimizer::sgd) return parallelism;
  const float headroom = kDefaultRate * (1 - o.momentum) * static_cast<float>(o.batch) / o.rate;
  const float max_workers =
      std::round(std::min(16 * headroom * headroom, 4 * headroom / (1 - o.momentum)));
  parallelism.workers =
      static_cast<uint32_t>(std::clamp(max_workers, 1.0F, static_cast<float>(parallelism.workers)));
  return parallelism;
}

DenseOptions with_defaults(DenseOptions o, std::string& scaling_text) {
  check(o);
  if (o.rate == 0) o.rate = o.default_rate();
  scaling_text = apply_step_scaling(
      o, step_scaling_for_means(parallelism_for_steps(o), o.batch, o.optimizer != Optimizer::sgd));
  return o;
}

size_t batches_of(size_t examples, const DenseOptions& o) {
  return (examples + o.batch - 1) / o.batch;
}

}  // namespace

DenseTask::DenseTask(const DenseData& images, const DenseOptions& options)
    : DenseTask(input_of(images, options), options) {}

DenseTask::DenseTask(DenseInput input, const DenseOptions& options)
    : options_(with_defaults(options, step_scaling_note_)),
      input_(std::move(input)),
      layers_(dense_layers(input_.shape, options.filters, options.hidden, input_.classes)),
      blocks_(std::min<size_t>(batches_of(input_.train->size(), options_),
                               16 * size_t{std::max(1U, options_.workers)})) {}

std::vector<TableSpec> DenseTask::tables() const {
  std::vector<TableSpec> specs;
  uint32_t conv_layers = 0, full_layers = 0;
  for (const DenseLayer& layer : layers_) {
    TableSpec spec;
    const bool last = specs.size() + 1 == layers_.size();
    if (layer.kind == DenseLayer::Kind::conv) {
      spec.name = fmt::format("conv{}", ++conv_layers);
    } else {
      spec.name = last ? "output" : fmt::format("full{}", ++full_layers);
    }
    spec.rows = layer.rows();
    spec.value_columns = layer.outputs;
    spec.row_length =
        layer.outputs + static_cast<uint32_t>(dense_state_size(kind_of(options_), layer.outputs));
    // He, Zhang, Ren, Sun: Delving Deep into Rectifiers, ICCV 2015, section 2.2; uniform instead of
    // normal. The last layer has no relu and starts with smaller values.
    const float limit = std::sqrt((layer.relu ? 6.f : 1.f) / static_cast<float>(layer.inputs()));
    spec.init.kind = Initialiser::Kind::uniform;
    spec.init.a = -limit;
    spec.init.b = limit;
    spec.init.seed = mix(options_.seed, specs.size());
    specs.push_back(spec);
  }
  return specs;
}

std::map<std::string, double> DenseTask::facts() const {
  std::map<std::string, double> facts = input_.facts;
  facts["height"] = input_.shape.height;
  facts["width"] = input_.shape.width;
  facts["channels"] = input_.shape.channels;
  facts["classes"] = input_.classes;
  facts["convolutions"] = static_cast<double>(options_.filters.size());
  return facts;
}

// Blocks differ by at most one batch, and all workers get equally many. A worker that trained alone
// at the end of an epoch would take noisy steps that no averaging smooths.
size_t DenseTask::begin_of(size_t block) const {
  const size_t examples = input_.train->size();
  return std::min(examples, batches_of(examples, options_) * block / blocks_ * options_.batch);
}

BlockPlan DenseTask::plan(uint32_t) const {
  BlockPlan plan;
  for (size_t b = 0; b < blocks_; ++b) {
    plan.blocks.push_back({static_cast<uint32_t>(begin_of(b + 1) - begin_of(b))});
  }
  plan.in_order = options_.schedule.has_warmup();
  return plan;
}

LossSum DenseTask::train(const Work& work, Parameters& params) const {
  HEMIOLA_CHECK(work.block < blocks_);
  const size_t begin = begin_of(work.block), end = begin_of(work.block + 1);
  DenseStep step{.kind = kind_of(options_), .momentum = options_.momentum, .l2 = options_.l2};
  DenseNet net(layers_, kernels_for<DenseKernels>(), std::min<size_t>(options_.batch, end - begin));
  DenseRows rows(layers_, params);
  rows.prefetch(static_cast<uint32_t>((end - begin + options_.batch - 1) / options_.batch));
  const bool in_place = rows.can_update_in_place() && step.kind == DenseStep::Kind::sgd &&
                        step.l2 == 0 && options_.clip == 0;
  std::vector<uint8_t> batch(options_.batch);
  std::vector<bool> updated(layers_.size(), false);
  double loss = 0;
  for (size_t at = begin; at < end; at += options_.batch) {
    const size_t n = std::min<size_t>(options_.batch, end - at);
    const auto labels = std::span(batch).first(n);
    const double progress = static_cast<double>(at + n) / static_cast<double>(input_.train->size());
    step.rate = options_.rate * options_.schedule.at(work.epoch, progress);
    input_.train->fill_shuffled(options_.seed, work.epoch, at, labels, net.input());
    const auto weights = rows.fetch(Access::write);
    net.forward(weights, n, {options_.dropout, mix(options_.seed, work.epoch), at});
    loss += in_place ? net.backward_in_place(weights, labels, step.rate, updated).loss
                     : net.backward(weights, labels).loss;
    if (options_.clip > 0) step.clip_factor = std::min(1.f, options_.clip / net.gradient_norm());
    for (size_t l = 0; l < layers_.size(); ++l) {
      if (!updated[l]) rows.update(l, net.gradient(l), kernels_for<DenseKernels>(), step);
    }
    params.step(n);
  }
  require_finite_loss(loss, "dense", work.epoch, options_.rate, options_.parallelism);
  return {loss, static_cast<double>(end - begin)};
}

// A merge costs about as much as a step. Many nodes take small batches at a high rate and drift
// apart sooner, so they merge after 8 steps, while two nodes merge after 32.
MergePlan DenseTask::merge_plan() const {
  return {.examples = uint64_t{options_.batch} * std::max(8U, 64 / options_.parallelism.workers)};
}

double DenseTask::baseline_loss() const { return std::log(input_.classes); }

uint32_t DenseTask::evaluation_parts() const {
  return static_cast<uint32_t>(
      std::max<size_t>(1, (input_.test->size() + kTestImagesInPart - 1) / kTestImagesInPart));
}

void DenseTask::evaluate(uint32_t part, Parameters& params, std::span<double> sums) const {
  const size_t begin = std::min<size_t>(size_t{part} * kTestImagesInPart, input_.test->size());
  const size_t end = std::min<size_t>(begin + kTestImagesInPart, input_.test->size());
  if (begin == end) return;
  DenseNet net(layers_, kernels_for<DenseKernels>(), kTestBatch);
  DenseRows rows(layers_, params);
  const auto weights = rows.fetch(Access::read);
  std::vector<uint8_t> batch(kTestBatch);
  for (size_t at = begin; at < end; at += kTestBatch) {
    const auto labels = std::span(batch).first(std::min<size_t>(kTestBatch, end - at));
    input_.test->fill(at, labels, net.input());
    net.forward(weights, labels.size());
    const DenseNet::Outcome found = net.outcome(labels);
    sums[0] += found.correct;
    sums[1] += found.loss;
    sums[2] += static_cast<double>(labels.size());
  }
}

std::vector<Metric> dense_metrics(std::span<const double> sums) {
  if (sums[2] == 0) return {};
  return {{"accuracy", sums[0] / sums[2]}, {"log_loss", sums[1] / sums[2]}};
}

}  // namespace hemiola
