#include "models/lasso/lasso.h"

#include <algorithm>
#include <cmath>
#include <numeric>

#include "hemiola/unstable/core/check.h"
#include "models/lasso/blocks.h"

namespace hemiola {
namespace {

constexpr TableId kWeights{0};
constexpr uint32_t kMinDefaultBatch = 256, kBlocksPerWorker = 2;
// On the path of penalties, the L1 penalty falls by at most the factor kPathFactor per epoch,
// unless the path would then take more than kMaxPathEpochs epochs or more than half of the run.
constexpr double kPathFactor = 3, kMaxPathEpochs = 12;
// A step sweeps once over all weights of its block, and then over the non-zero ones until the gain
// of a sweep is at most this fraction of the gain of the first sweep.
constexpr double kSweepTolerance = 1e-3;
constexpr int kMaxSweeps = 50;

enum LassoSum : size_t { kSquaredErrors, kNonzeros, kObjective, kGain, kLassoSums };

// Updates are sent as float differences, so a weight cannot be set more exactly than this.
bool is_within_rounding(double from, double to) {
  return std::abs(to - from) <= 2e-7 * std::abs(from);
}

}  // namespace

struct LassoTask::Fit {
  struct Objective {
    // `smooth` is the squared loss plus the L2 penalty.
    double smooth = INFINITY, l1_norm = 0;
    double at(double l1) const { return smooth + l1 * l1_norm; }
  };

  std::vector<double> weights;
  std::vector<double> residuals;  // invariant: label - features . weights - offset
  double offset = 0;              // keeps the residuals near 0
  double mean = 0;                // of the residuals
  float bias = 0;                 // the value that was last read from the table
  std::vector<float*> rows;

  std::optional<uint32_t> epoch;  // of this worker's last step
  Objective at_epoch_start;       // before its first step in that epoch
  // A worker assumes that the others move the scores in the same direction, all together this many
  // times as far as it does (CoCoA+, Ma et al. 2015). A factor equal to the number of blocks is
  // always safe.
  double damping = 1;

  double best_bias() const { return offset + mean; }

  void set(const FeatureColumns& columns, uint32_t feature, double weight) {
    const double decrease = weights[feature] - weight;
    if (decrease == 0) return;
    columns.add(feature, decrease, residuals);
    mean += decrease * columns.centred_mean(feature);
    offset += decrease * columns.centre(feature);
    weights[feature] = weight;
  }

  Objective objective(double l2) const {
    Objective sum{0, 0};
    for (const double r : residuals) sum.smooth += (r - mean) * (r - mean);
    sum.smooth /= 2 * static_cast<double>(residuals.size());
    for (const double w : weights) sum.smooth += l2 / 2 * w * w, sum.l1_norm += std::abs(w);
    return sum;
  }
};

LassoTask::LassoTask(const NamedExamples& data, FeatureColumns columns, const LassoOptions& options)
    : data_(data), columns_(std::move(columns)), options_(options) {
  for (const double c : columns_.label_covariance) l1_max_ = std::max(l1_max_, std::abs(c));
  if (options_.l1 == 0) options_.l1 = l1_max_ / 100;
  const uint32_t blocks = options.workers == 1 ? 1 : kBlocksPerWorker * options.workers;
  if (options.batch == 0)
    options_.batch = std::max(kMinDefaultBatch, columns_.features() / blocks + 1);
  blocks_ = feature_blocks(columns_, options_.batch);
  for (uint32_t j = 0; j <= columns_.features(); ++j) keys_.push_back(Key{j});
}

std::vector<TableSpec> LassoTask::tables() const {
  return {{.name = "weights", .rows = columns_.features() + 1, .row_length = 1}};
}

BlockPlan LassoTask::plan(uint32_t) const {
  BlockPlan plan;
  for (const auto& block : blocks_) plan.blocks.push_back({static_cast<uint32_t>(block.size())});
  return plan;
}

double LassoTask::l1_in(uint32_t epoch) const {
  if (l1() >= l1_max_) return l1();
  const double ratio = l1_max_ / l1();
  double path_epochs = std::min(std::ceil(std::log(ratio) / std::log(kPathFactor)), kMaxPathEpochs);
  if (options_.epochs > 0) path_epochs = std::min<double>(path_epochs, options_.epochs / 2);
  return epoch + 1 >= path_epochs ? l1() : l1() * std::pow(ratio, 1 - (epoch + 1) / path_epochs);
}

LassoTask::Fit& LassoTask::fit_of(Parameters& params, std::optional<uint32_t> epoch) const {
  if (!params.scratch) params.scratch = std::make_shared<Fit>();
  Fit& fit = *static_cast<Fit*>(params.scratch.get());
  if (fit.weights.empty() || (epoch && epoch != fit.epoch)) {
    fit.weights.assign(columns_.features(), 0);
    fit.residuals.assign(data_.train.label.begin(), data_.train.label.end());
    fit.offset = data_.mean;
    fit.mean = std::accumulate(fit.residuals.begin(), fit.residuals.end(), 0.0) / columns_.examples;
    fit.rows.resize(keys_.size());
  }
  params.rows(kWeights, keys_, Access::read, fit.rows);
  fit.bias = *fit.rows.back();
  for (uint32_t j = 0; j < columns_.features(); ++j) fit.set(columns_, j, *fit.rows[j]);
  return fit;
}

// Features are treated as centred, which is the same as setting the bias to its optimum after each
// update.
LassoTask::Move LassoTask::best_move(const Fit& fit, uint32_t feature, float from, double l1,
                                     double damping) const {
  const double curvature = damping * columns_.variance[feature] + options_.l2;
  if (columns_.variance[feature] == 0) return {0, l1 * std::abs(from)};
  const double negative_gradient = columns_.dot(feature, fit.residuals) / columns_.examples -
                                   columns_.centred_mean(feature) * fit.mean - options_.l2 * from;
  const double unthresholded = curvature * from + negative_gradient;
  const double to = std::abs(unthresholded) <= l1
                        ? 0
                        : (unthresholded - std::copysign(l1, unthresholded)) / curvature;
  if (is_within_rounding(from, to)) return {from, 0};
  const double change = to - from;
  return {static_cast<float>(to), change * (negative_gradient - curvature * change / 2) -
                                      l1 * (std::abs(to) - std::abs(from))};
}

void LassoTask::descend(Fit& fit, std::span<const Key> block, double l1,
                        std::span<float> weights) const {
  const double damping = options_.rate > 0 ? 1 / options_.rate : fit.damping;
  double first_gain = 0;
  for (int sweep = 0; sweep < kMaxSweeps; ++sweep) {
    double gain = 0;
    for (size_t i = 0; i < block.size(); ++i) {
      if (sweep > 0 && weights[i] == 0) continue;
      const uint32_t j = block[i].value;
      const Move move = best_move(fit, j, weights[i], l1, damping);
      fit.set(columns_, j, fit.weights[j] + damping * (double{move.to} - weights[i]));
      weights[i] = move.to;
      gain += move.gain;
    }
    if (sweep == 0) first_gain = gain;
    if (!(gain > kSweepTolerance * first_gain)) break;
  }
}

LossSum LassoTask::train(const Work& work, Parameters& params) const {
  const std::vector<Key>& block = blocks_[work.block];
  std::vector<Key> keys = block;
  keys.push_back(keys_.back());
  std::vector<float*> rows(keys.size());
  Fit& fit = fit_of(params, work.epoch);
  params.rows(kWeights, keys, Access::write, rows);

  const double penalty = l1_in(work.epoch);
  const Fit::Objective before = fit.objective(options_.l2);
  if (std::exchange(fit.epoch, work.epoch) != work.epoch) {
    const bool rose = before.at(penalty) > (1 + 1e-12) * fit.at_epoch_start.at(penalty);
    fit.damping =
        std::clamp(fit.damping * (rose ? 2 : 0.95), 1.0, static_cast<double>(blocks_.size()));
    fit.at_epoch_start = before;
  }
  // Each block corrects the bias for its own updates. Block 0 also corrects any earlier error.
  double bias = work.block == 0 ? fit.best_bias() - fit.bias : 0;
  std::vector<float> weights;
  for (const Key j : block) weights.push_back(static_cast<float>(fit.weights[j.value]));
  descend(fit, block, penalty, weights);

  Latches& latches = params.latches(kWeights);
  for (size_t i = 0; i < block.size(); ++i) {
    const LatchGuard guard(latches, rows[i]);
    bias += (double{*rows[i]} - weights[i]) * columns_.mean[block[i].value];
    *rows[i] = weights[i];
  }
  {
    const LatchGuard guard(latches, rows.back());
    *rows.back() += static_cast<float>(bias);
  }
  params.step(block.size());
  const auto features = static_cast<double>(block.size());
  return {before.at(l1()) * features, features};
}

uint32_t LassoTask::evaluation_parts() const {
  return std::min(options_.workers, static_cast<uint32_t>(blocks_.size()));
}

size_t LassoTask::metric_sums() const { return kLassoSums; }

void LassoTask::evaluate(uint32_t part, Parameters& params, std::span<double> sums) const {
  const Fit& fit = fit_of(params, std::nullopt);
  const size_t parts = evaluation_parts();
  for (size_t b = part; b < blocks_.size(); b += parts) {
    for (const Key j : blocks_[b]) {
      const auto weight = static_cast<float>(fit.weights[j.value]);
      sums[kNonzeros] += weight != 0;
      sums[kGain] += best_move(fit, j.value, weight, l1(), 1).gain;
    }
  }
  if (part == 0) {
    const double bias_gain = (fit.best_bias() - fit.bias) * (fit.best_bias() - fit.bias) / 2;
    sums[kObjective] += fit.objective(options_.l2).at(l1()) + bias_gain;
    if (!std::isfinite(sums[kObjective])) {
      throw Error(
          "training diverged: the weights are no longer finite; leave train.learning_rate unset, "
          "or use fewer workers",
          ErrorCode::diverged);
    }
    if (!is_within_rounding(fit.bias, fit.best_bias())) sums[kGain] += bias_gain;
  }
  const SparseExamples& test = data_.test;
  const size_t example_count = evaluation_set().rows();
  const SparseExamples::Rows rows{example_count * part / parts, example_count * (part + 1) / parts};
  if (test.rows() > 0 && test.on_disk()) test.check({&rows, 1});
  const auto residual_of = [&](size_t e) {
    if (test.rows() == 0) return fit.residuals[e] + fit.offset;
    double residual = test.label[e] + data_.mean;
    for (uint64_t i = test.offset[e]; i < test.offset[e + 1]; ++i) {
      residual -= fit.weights[test.index[i]] * (test.value.empty() ? 1 : test.value[i]);
    }
    return residual;
  };
  for (size_t e = rows.begin; e < rows.end; ++e) {
    sums[kSquaredErrors] += std::pow(residual_of(e) - fit.bias, 2);
  }
}

std::vector<Metric> LassoTask::metrics(std::span<const double> sums) const {
  return {{"rmse", std::sqrt(sums[kSquaredErrors] / static_cast<double>(evaluation_set().rows()))},
          {"nonzeros", sums[kNonzeros]},
          {"objective", sums[kObjective]},
          {"to_gain", sums[kGain] <= 0 ? 0 : sums[kGain] / sums[kObjective]}};
}

}  // namespace hemiola
