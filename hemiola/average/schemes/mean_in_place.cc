#include "hemiola/average/schemes/mean_in_place.h"

#include <algorithm>
#include <utility>

#include "hemiola/core/finite.h"
#include "hemiola/unstable/kernels/vec.h"

namespace hemiola {
namespace {

size_t count_statistics(const ReplicaSet& replicas) {
  size_t count = 0;
  for (const auto array : replicas.of(replicas.place().first_worker()).statistics()) {
    count += array.size();
  }
  return count;
}

Reduction reduction_for(const ReplicaSet& replicas, Lane lane, size_t floats) {
  return {replicas.place(),      lane, floats, nullptr, 0, replicas.options().chunking.values,
          replicas.machine_ids()};
}

}  // namespace

MeanInPlace::MeanInPlace(ReplicaSet& replicas)
    : replicas_(replicas),
      values_reduction_(reduction_for(replicas, kLaneOfMean, replicas.values())),
      statistics_reduction_(reduction_for(replicas, kLaneOfStatistics, count_statistics(replicas))),
      momentum_reduction_(reduction_for(replicas, kLaneOfOuterMomentum, replicas.values())),
      statistics_(count_statistics(replicas)) {
  // Statistics include constants, such as an attention mask that is filled with the lowest float.
  statistics_reduction_.combine_means_exactly();
}

bool MeanInPlace::begin(std::vector<Part> parts, const MeanCall& call, Outbox& out) {
  parts_ = std::move(parts);
  are_equal_ = call.are_equal;
  if (!are_equal_) begin_values(out);
  if (!are_equal_ && !statistics_.empty()) begin_statistics(out);
  if (call.momenta_differ) begin_momentum(out);
  return try_to_finish();
}

void MeanInPlace::begin_values(Outbox& out) {
  if (parts_.size() > 1) sum_.assign(replicas_.values(), 0);
  double models = 0;
  for (const auto& [replica, has_model] : parts_) {
    if (!has_model) continue;
    require_finite(replica->values());
    if (!sum_.empty()) vec().add(sum_.data(), replica->values().data(), sum_.size());
    ++models;
  }
  values_reduction_.begin(sum_.empty() ? parts_[0].replica->values() : sum_, models, out);
}

void MeanInPlace::begin_statistics(Outbox& out) {
  std::vector<double> sums(statistics_.size());
  double models = 0;
  for (const auto& [replica, has_model] : parts_) {
    if (!has_model) continue;
    size_t at = 0;
    for (const std::span<float> array : replica->statistics()) {
      for (const float value : array) sums[at++] += value;
    }
    ++models;
  }
  // A node contributes the mean of its workers, because their sum may not fit into a float.
  for (size_t i = 0; i < sums.size(); ++i) {
    statistics_[i] = static_cast<float>(sums[i] / std::max(models, 1.0));
  }
  require_finite(statistics_);
  statistics_reduction_.begin(statistics_, models, out);
}

void MeanInPlace::begin_momentum(Outbox& out) {
  std::vector<float>& momentum = replicas_.momentum();
  had_momentum_ = !momentum.empty();
  momentum.resize(replicas_.values());
  momentum_reduction_.begin(momentum, had_momentum_ ? 1 : 0, out);
}

// begin_momentum() has filled a new node's momentum with zeros, which must not count as a momentum
// of its own in the next attempt.
void MeanInPlace::abandon() {
  if (momentum_reduction_.busy() && !had_momentum_) replicas_.momentum().clear();
}

bool MeanInPlace::on_message(uint32_t lane, const Envelope& message, Outbox& out) {
  Reduction& reduction = lane == kLaneOfMean         ? values_reduction_
                         : lane == kLaneOfStatistics ? statistics_reduction_
                                                     : momentum_reduction_;
  return reduction.on_message(message, out) && try_to_finish();
}

bool MeanInPlace::try_to_finish() {
  if (values_reduction_.busy() || statistics_reduction_.busy() || momentum_reduction_.busy())
    return false;
  for (const Part& part : std::exchange(parts_, {})) {
    Replica& replica = *part.replica;
    if (are_equal_) {
      replica.start_from_rows();
      continue;
    }
    if (!sum_.empty()) std::ranges::copy(sum_, replica.values().begin());
    replica.update_rows();
    const float* mean = statistics_.data();
    for (const std::span<float> array : replica.statistics()) {
      std::copy_n(mean, array.size(), array.begin());
      mean += array.size();
    }
  }
  sum_ = std::vector<float>();
  return true;
}

}  // namespace hemiola
