// The evaluation methods of LinearTask. Its training methods are in linear.cc.
#include <algorithm>
#include <cmath>

#include "models/linear/linear.h"
#include "models/linear/quality.h"

namespace hemiola {
namespace {

constexpr size_t kExamplesInPart = 8192;
constexpr size_t kFetchBatchSize = 1024;  // examples or weights whose rows are fetched together

}  // namespace

// Calls use(example, score) for examples begin .. end - 1.
template <class Use>
void LinearTask::for_scores(const SparseSpans& data, size_t begin, size_t end, Parameters& params,
                            Use use) const {
  LinearStep read_only_step;  // AdaGrad is off, because scoring does not need its state
  LinearPass pass(kernels_, read_only_step, data, {}, longest_);
  const auto direct = params.direct(kLinearWeights);
  LinearFetch fetch(kLinearWeights, Key{data_.features});
  std::vector<uint32_t> batch;
  if (data.on_disk) {
    const SparseExamples::Rows rows[] = {{begin, end}};
    data.on_disk->fetch(rows);
    data.on_disk->check(rows);
  }
  for (; begin < end; begin += batch.size()) {
    batch.clear();
    for (size_t e = begin; e < std::min(end, begin + kFetchBatchSize); ++e) {
      batch.push_back(static_cast<uint32_t>(e));
    }
    LinearPass::Rows rows;
    if (direct) {
      rows = {{nullptr, direct->base, direct->stride},
              direct->base + data_.features * direct->stride};
    } else {
      fetch.find(data, batch);
      fetch.fetch(params, Access::read);
      rows = {{fetch.at()}, fetch.bias()};
    }
    for (size_t i = 0; i < batch.size(); ++i) {
      const uint32_t* numbers =
          direct ? data.index.data() + data.offset[batch[i]] : fetch.places(i);
      use(batch[i], pass.score(batch[i], numbers, rows));
    }
    params.release_rows();
  }
}

// Calls use(weight) for the weights of features begin .. end - 1.
template <class Use>
void LinearTask::for_weights(size_t begin, size_t end, Parameters& params, Use use) const {
  std::vector<Key> keys;
  std::vector<float*> rows;
  for (; begin < end; begin += keys.size()) {
    keys.clear();
    for (size_t j = begin; j < std::min(end, begin + kFetchBatchSize); ++j) {
      keys.push_back(Key{j});
    }
    rows.resize(keys.size());
    params.rows(kLinearWeights, keys, Access::read, rows);
    for (const float* row : rows) use(*row);
    params.release_rows();
  }
}

uint32_t LinearTask::evaluation_parts() const {
  return static_cast<uint32_t>(
      std::max<size_t>(1, (data_.test.rows() + kExamplesInPart - 1) / kExamplesInPart));
}

// The last sum counts the weights that are not 0.
size_t LinearTask::metric_sums() const { return LinearQuality(options_.loss).sums() + 1; }

void LinearTask::evaluate(uint32_t part, Parameters& params, std::span<double> sums) const {
  const size_t begin = std::min(part * kExamplesInPart, data_.test.rows());
  const size_t end = std::min(begin + kExamplesInPart, data_.test.rows());
  const LinearQuality quality(options_.loss);
  for_scores(data_.test, begin, end, params, [&](uint32_t example, float score) {
    quality.add(sums, score, data_.test.label[example]);
  });
  if (options_.l1 > 0) {
    const size_t weights_per_part = data_.features / evaluation_parts() + 1;
    for_weights(std::min<size_t>(part * weights_per_part, data_.features),
                std::min<size_t>((part + 1) * weights_per_part, data_.features), params,
                [&](float weight) { sums.back() += weight != 0; });
  }
}

std::vector<Metric> LinearTask::metrics(std::span<const double> sums) const {
  std::vector<Metric> metrics = LinearQuality(options_.loss).metrics(sums);
  if (options_.l1 > 0) metrics.push_back({"nonzeros", sums.back()});
  return metrics;
}

double LinearTask::objective(Parameters& params) const {
  double loss = 0, penalty = 0;
  for_scores(data_.train, 0, data_.train.rows(), params, [&](uint32_t example, float score) {
    loss += loss_of(options_.loss, score, data_.train.label[example]).value();
  });
  for_weights(0, data_.features, params,
              [&](double w) { penalty += options_.l1 * std::abs(w) + options_.l2 / 2 * w * w; });
  return loss / static_cast<double>(data_.train.rows()) + penalty;
}

}  // namespace hemiola
