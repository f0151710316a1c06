#include "tests/steps/training.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstring>
#include <numeric>
#include <utility>

#include "hemiola/core/random.h"
#include "hemiola/unstable/core/hash.h"

namespace hemiola::test {
namespace {

constexpr size_t kWeights = 37, kRareWeights = 5, kWideValues = 200;
constexpr uint64_t kStepWithSpike = 6, kStepWithFall = 4, kStepWithoutWide = 3;
enum Tensor : size_t { kDense, kCounts, kRare, kWide };

struct Model {
  std::array<float, kWeights> weights{}, momentum{};
  std::array<float, kRareWeights> rare{};
  float learning_rate = 0.1F;
};

double size_of_wide(uint64_t step) {
  return step == kStepWithSpike ? 1e5 : step == kStepWithFall ? 1e-3 : 1;
}

std::vector<float> wide_gradient(uint64_t step, uint32_t index) {
  Random random(mix(step, index, kWide));
  if (step == kStepWithoutWide || (index > 0 && random.chance(0.2))) return {};
  std::vector<float> gradient(kWideValues);
  for (size_t i = 0; i < kWideValues; ++i)
    gradient[i] =
        static_cast<float>(size_of_wide(step) * random.uniform(0.5, 1.5) * (i < 64 ? 1 : 0.1));
  return gradient;
}

// The rows and the dense weights depend on each other, so an error in either shows in both.
class Tables {
 public:
  explicit Tables(Run& run)
      : run_(run),
        all_{run.table("listed", {kKeys, kDim, constant(kInitial), sgd(0.1F)}),
             run.table("sparse", {0, kDim, normal(1), adam(0.1F)}),
             run.table(
                 "bounded",
                 {.dim = kDim, .optimizer = adagrad(0.1F), .admit_after = 2, .expire_after = 3})} {}

  struct Read {
    uint64_t hash = 0;
    float mean = 0;
    bool is_initial = true;
  };

  Read train(uint64_t step, uint32_t index, float target) const {
    Random random(mix(step, index, kKeys));
    std::vector<int64_t> keys(index == 3 ? 0 : index % 2 == 0 ? 30 : 1);
    for (int64_t& key : keys) key = static_cast<int64_t>(random.below(1 + random.below(kKeys)));
    std::vector<std::vector<float>> values = read(keys);
    const Read result = summary_of(values);
    // So some duplicates read while their step is being committed, and not from the leader.
    for (int again = 0; again < 8 && keys.size() == 1; ++again) {
      run_.spend(0.001);
      const Read later = summary_of(read(keys));
      if (!later.is_initial && later.hash != result.hash) return later;
    }
    for (size_t t = 0; t < all_.size(); ++t) {
      for (float& value : values[t])
        value -= std::asinh(target) + static_cast<float>(random.normal());
      all_[t].set_learning_rate(1.0 / static_cast<double>(10 + step));
      if (step != 2 || t != 1) all_[t].push(keys, values[t]);
    }
    return result;
  }

  uint64_t hash() const {
    std::vector<int64_t> keys(kKeys);
    std::iota(keys.begin(), keys.end(), 0);
    return summary_of(read(keys)).hash;
  }
  uint64_t count_rows() const { return run_.count_rows(all_[2]); }

 private:
  static constexpr uint64_t kKeys = 300, kDim = 3;
  static constexpr float kInitial = 0.5;

  std::vector<std::vector<float>> read(const std::vector<int64_t>& keys) const {
    std::vector<std::vector<float>> values;
    // In the head of the loop, GCC 16 would leak the list's elements if the call throws.
    const auto pulled = run_.pull({{all_[0], keys}, {all_[1], keys}, {all_[2], keys}});
    for (const Pulled& rows : pulled) {
      std::vector<float>& of_table = values.emplace_back();
      for (size_t i = 0; i < keys.size(); ++i)
        of_table.insert(of_table.end(), rows[i].begin(), rows[i].end());
    }
    return values;
  }

  static Read summary_of(const std::vector<std::vector<float>>& values) {
    Read read{.is_initial = std::ranges::all_of(values[0], [](float v) { return v == kInitial; })};
    for (const std::vector<float>& of_table : values) {
      read.hash = mix(read.hash, hash_bytes(std::as_bytes(std::span(of_table))));
      for (const float value : of_table) read.mean += value / 100;
    }
    return read;
  }

  Run& run_;
  const std::array<Table, 3> all_;
};

class Trainer {
 public:
  Trainer(Run& run, const Training& training, Observations& seen)
      : run_(run), training_(training), seen_(seen), exact_(run.exact_steps(declaration())) {
    run.state("best", best_);
    if (const auto spread = training.spread_of_state) {
      run.compare_state([this, spread](uint64_t steps) {
        return std::vector<Fingerprint>{
            {.name = "common", .hash = mix(steps, std::bit_cast<uint32_t>(model_.learning_rate))},
            {.name = "own", .values = {*spread * run_.id()}, .tolerance = 0.1}};
      });
    }
    if (training.has_tables) tables_.emplace(run);
    if (!training.device) return;
    device_ = std::make_shared<SimulatedDevice>(declaration().tensors, !training.compress.empty(),
                                                *training.device,
                                                [&run](double seconds) { run.spend(seconds); });
  }

  void train() {
    for (const int epoch : run_.epochs(training_.epochs)) {
      model_.learning_rate *= 0.9F;
      for (const uint64_t index : exact_.steps(training_.steps_per_epoch)) {
        take_step();
        if (index == 1) evaluate();
        if (index == 2 && training_.checkpoints_in_epoch) run_.checkpoint();
        if (epoch == 2 && index == (training_.ends_with_other_weights ? 12 : 3)) break;
      }
      if (epoch == 2 && training_.ends_with_other_weights) break;
      model_.learning_rate *= 1.05F;
      evaluate();
      model_.learning_rate *= 1.01F;
    }
    if (training_.ends_with_other_weights) model_.weights.fill(100);
    run_.barrier();
    if (tables_) observe("the number of rows", tables_->count_rows());
    observe("the end", hash_of_common_state());
    for (const EpochRecord& record : run_.history()) {
      seen_.examples_in_records += record.samples;
      double sum = record.loss + static_cast<double>(record.samples);
      for (const Metric& metric : record.metrics) sum += metric.value;
      observe(fmt::format("the record of epoch {}", record.epoch), std::bit_cast<uint64_t>(sum));
    }
    run_.finish();
  }

 private:
  std::span<const std::byte> bytes() const { return std::as_bytes(std::span(&model_, 1)); }

  double norm() const {
    double norm = 0;
    for (const double weight : model_.weights) norm = std::hypot(norm, weight);
    return norm;
  }

  ExactModel declaration() {
    std::vector<SummedTensor> tensors = {
        {"dense", kWeights}, {"counts", training_.micro_batches, false}, {"rare", kRareWeights}};
    if (!training_.compress.empty()) tensors.push_back({"wide", kWideValues});
    return {.tensors = tensors,
            .save =
                [this] {
                  const auto saved = training_.saves_old_state
                                         ? std::as_bytes(std::span(&model_before_step_, 1))
                                         : bytes();
                  return std::vector{saved.first(100), saved.subspan(100)};
                },
            .load =
                [this](std::span<const std::byte> saved) {
                  std::memcpy(static_cast<void*>(&model_), saved.data(), sizeof(model_));
                  run_.spend(std::exchange(seconds_to_load_, 0));
                },
            .hash = [this] { return std::bit_cast<uint32_t>(model_.learning_rate); },
            .find_non_finite = [this] { return std::isfinite(norm()) ? "" : "weights"; },
            .check_every = 4,
            .weights = [this] { return ExactModel::Weights{hash_bytes(bytes()), {norm()}}; },
            .rounding = [this] { return training_.rounding; },
            .is_deterministic = [this] { return !training_.most_at_once; },
            .expects_overflow = [this] { return training_.has_loss_scaler; },
            .precision = training_.precision,
            .identity = training_.identity,
            .owner_of =
                [this](auto) { return training_.lends_state ? std::make_shared<int>() : nullptr; },
            .averaged = {model_.weights}};
  }

  // In local steps the hash leaves out the momentum, because each node has its own.
  uint64_t hash_of_common_state() const {
    if (!exact_.is_local()) return hash_bytes(bytes());
    return mix(hash_bytes(std::as_bytes(std::span(model_.weights))),
               std::bit_cast<uint32_t>(model_.learning_rate));
  }

  void observe(const std::string& position, uint64_t hash) {
    if (!run_.has_state()) return;
    seen_.has_model = true;
    seen_.hashes[position] = hash;
  }

  struct Gradient {
    std::array<float, kWeights> dense{};
    double loss = 0, weight = 0;
    bool has_rare = false;
  };

  Gradient gradient_of(uint64_t step, uint32_t index, float mean_of_rows) {
    Random random(mix(step, index));
    Gradient gradient;
    for (size_t i = 0; i < kWeights; ++i) {
      const double error = model_.weights[i] - 1 - random.normal() - mean_of_rows;
      gradient.dense[i] = static_cast<float>(
          error * (step == kStepWithSpike && training_.scheme.empty() ? 1e6 : 1));
      gradient.loss += error * error;
    }
    if (training_.has_awkward_noise) awkward_->round(step, index, gradient.dense);
    if (training_.after_gradient) training_.after_gradient(step, gradient.dense);
    gradient.has_rare = random.chance(0.1);
    gradient.weight = static_cast<double>(1 + random.below(9));
    return gradient;
  }

  Gradient mean_gradient(uint64_t step, uint32_t first, uint32_t count, float mean_of_rows = 0) {
    Gradient mean = gradient_of(step, first, mean_of_rows);
    for (uint32_t index = first + 1; index < first + count; ++index) {
      const Gradient next = gradient_of(step, index, mean_of_rows);
      const double share = next.weight / (mean.weight += next.weight);
      for (size_t i = 0; i < kWeights; ++i)
        mean.dense[i] += static_cast<float>(share) * (next.dense[i] - mean.dense[i]);
      mean.loss += share * (next.loss - mean.loss);
    }
    return mean;
  }

  void check_mean(uint64_t step) {
    const Gradient expected = mean_gradient(step, 0, training_.micro_batches);
    const auto is_close = [step](float a, float b) {
      return std::abs(a - b) < (step == kStepWithSpike ? 100 : 1e-4);
    };
    const StepTotals& totals = exact_.totals();
    if (!std::ranges::equal(result(kDense), expected.dense, is_close) ||
        std::abs(totals.values.at(0) / expected.loss - 1) > 1e-6 ||
        totals.examples != training_.micro_batches * kExamplesPerMicroBatch)
      seen_.violation = fmt::format("step {} is not the mean of its micro-batches", step);
  }

  void compute_micro_batches(uint64_t step) {
    for (const uint32_t index :
         exact_.micro_batches(training_.micro_batches, training_.most_at_once.value_or(1)))
      compute(step, index, exact_.at_once());
  }

  void compute(uint64_t step, uint32_t index, uint32_t count) {
    if (count > (exact_.is_audit() ? 1 : training_.most_at_once.value_or(1)))
      seen_.violation = "a node has got too many micro-batches at once";
    const auto rows = tables_ ? tables_->train(step, index, model_.weights[0]) : Tables::Read{};
    if (awkward_) run_.spend(awkward_->next_compilation() * kSecondsPerMicroBatch);
    const auto [gradient, loss, weight, has_rare] = mean_gradient(step, index, count, rows.mean);
    std::vector<float> counts(training_.micro_batches);
    std::ranges::fill(std::span(counts).subspan(index, count), 1);
    const std::span<const float> all(gradient);
    Contribution contribution{.tensors = {all, counts, all.first(has_rare ? kRareWeights : 0)},
                              .examples = count * kExamplesPerMicroBatch,
                              .weight = weight,
                              .values = {loss},
                              .device = exact_.is_audit() ? nullptr : device_};
    const std::vector<float> wide = wide_gradient(step, index);
    if (!training_.compress.empty()) contribution.tensors.emplace_back(wide);
    if (contribution.device && device_->launch(contribution) > 2)
      seen_.violation = "more than two micro-batches are in flight";
    const bool is_audit = exact_.is_audit();
    const bool counted = exact_.contribute(contribution);
    // Only a micro-batch that has come too late may read initial values in place of its step's.
    if (tables_ && (counted || !rows.is_initial))
      observe(fmt::format("the rows of micro-batch {} of step {}", index, step), rows.hash);
    if (exact_.is_local()) {
      for (uint32_t i = 0; i < count; ++i) seen_.trained_locally.emplace_back(step, index + i);
      own_gradient_.assign(gradient.begin(), gradient.end());
    }
    ++seen_.computed;
    seen_.counted_together += counted && count > 1;
    seen_.rejected += !counted && !is_audit;
  }

  std::vector<float> result(Tensor tensor) const {
    const auto values = exact_.result(tensor);
    if (values.empty() || exact_.totals().place == ResultPlace::host)
      return {values.begin(), values.end()};
    return device_->result(tensor, exact_.totals());
  }

  void update(std::span<const float> gradient) {
    for (size_t i = 0; i < gradient.size(); ++i) {
      model_.momentum[i] = 0.5F * model_.momentum[i] + std::clamp(gradient[i], -1e5F, 1e5F);
      model_.weights[i] -= model_.learning_rate * std::asinh(model_.momentum[i]);
    }
  }

  // The update uses the gradient of this node's last micro-batch. The learning rate decays in every
  // step, also if the node has computed no micro-batch in it.
  void take_local_step() {
    const uint64_t step = exact_.steps_done();
    own_gradient_.clear();
    compute_micro_batches(step);
    update(own_gradient_);
    model_.learning_rate *= 0.99F;
    observe(fmt::format("step {}", step), std::bit_cast<uint32_t>(model_.learning_rate));
    after_step();
    if (step % 7 == 0) run_.sum(1);  // an operation that does not average
  }

  void after_step() {
    if (training_.after_step) training_.after_step(run_, exact_.steps_done(), model_.weights[0]);
  }

  void take_step() {
    if (exact_.is_local()) return take_local_step();
    const uint64_t step = exact_.steps_done();
    if (device_) device_->begin_step(step);
    compute_micro_batches(step);
    model_before_step_ = model_;
    const auto counts = result(kCounts);
    if (const auto* address = exact_.result(kCounts).data(); address != last_result_) {
      seen_.replayed_steps += last_result_ != nullptr;  // each has its own copy of the result
      last_result_ = address;
    }
    if (counts.empty() || !std::ranges::all_of(counts, [](float n) { return n == 1; })) {
      seen_.violation = fmt::format("a micro-batch of step {} did not count exactly once", step);
    }
    if (training_.most_at_once && !tables_ && !training_.after_gradient && !awkward_)
      check_mean(step);
    const bool skips = training_.has_loss_scaler && !std::isfinite(result(kDense)[0]);
    seen_.skipped_updates += skips;
    if (!skips) update(result(kDense));
    const auto rare = result(kRare);
    for (size_t i = 0; i < rare.size(); ++i) model_.rare[i] += 1 + rare[i];
    if (!training_.compress.empty()) check_wide(step);
    if (training_.logs && (training_.logs_despite_late_members || !exact_.has_late_members()))
      run_.sum(1);
    after_step();
    observe(fmt::format("step {}", step), hash_bytes(bytes()));
  }

  void check_wide(uint64_t step) {
    const std::vector<float> wide = result(kWide);
    observe(fmt::format("the rounded gradient of step {}", step),
            hash_bytes(std::as_bytes(std::span(wide))));
    if (step == kStepWithoutWide && wide.empty()) return;
    const auto is_plausible = [&](float value) {
      return value >= 0 && value < 4 * size_of_wide(step);
    };
    if (wide.empty() || wide[0] == 0 || !std::ranges::all_of(wide, is_plausible))
      seen_.violation = fmt::format("the rounded gradient of step {} is wrong", step);
  }

  void evaluate() {
    if (!training_.swaps_weights) return evaluate_current_weights();
    const auto own_weights = model_.weights;
    for (float& weight : model_.weights) weight *= 0.9F;
    evaluate_current_weights();
    model_.weights = own_weights;
  }

  void evaluate_current_weights() {
    for (const Examples block : run_.blocks(kWeights, 10)) {
      observe(fmt::format("the model that is evaluated after {} steps", exact_.steps_done()),
              hash_of_common_state());
      for (const size_t i : block) run_.add(std::abs(model_.weights[i] - 1));
    }
    const double error = seen_.last_error = run_.totals()[0];
    observe(fmt::format("the model after {} steps", exact_.steps_done()), hash_of_common_state());
    if (tables_)
      observe(fmt::format("the rows after {} steps", exact_.steps_done()), tables_->hash());
    run_.log({{fmt::format("error after {}", exact_.steps_done()), error}});
    observe(fmt::format("the error after {} steps", exact_.steps_done()),
            std::bit_cast<uint64_t>(error));
    if (error >= best_) return;
    best_ = error;
    run_.once([&] {
      if (awkward_) run_.spend(Awkward::kEvaluation * kSecondsPerMicroBatch);
      if (!run_.has_state()) seen_.violation = "once() has run with a model that is out of date";
    });
  }

  Run& run_;
  const Training& training_;
  Observations& seen_;
  Model model_, model_before_step_;
  const float* last_result_ = nullptr;
  double seconds_to_load_ = training_.seconds_to_load;
  std::optional<Awkward> awkward_ = training_.awkward;
  std::vector<float> own_gradient_;  // in a local step
  double best_ = 1e9;
  std::shared_ptr<SimulatedDevice> device_;
  ExactSteps exact_;
  std::optional<Tables> tables_;
};

}  // namespace

void run_training_program(Run& run, const Training& training, Observations& seen) {
  Trainer(run, training, seen).train();
}

std::vector<std::string> settings_for(const Training& training, std::vector<std::string> others) {
  if (!training.compress.empty()) others.push_back("sync.compress=" + training.compress);
  return others;
}

Observations train_alone(const Training& training) {
  Observations seen;
  simulate({.settings = settings_for(training), .writes_files = false, .output = {.quiet = true}},
           [&](Run& run) { run_training_program(run, training, seen); });
  return seen;
}

std::string first_difference(const Observations& seen, const Observations& expected) {
  if (!seen.violation.empty()) return seen.violation;
  for (const auto& [position, hash] : seen.hashes) {
    const auto found = expected.hashes.find(position);
    if (found == expected.hashes.end() || found->second != hash) {
      return position + " differs from training alone";
    }
  }
  return "";
}

}  // namespace hemiola::test
