#include "hemiola/steps/node_steps.h"

#include <algorithm>
#include <bit>
#include <limits>

#include "hemiola/device_sum.h"
#include "hemiola/error.h"

namespace hemiola {

static_assert(DeviceSum::kBlockValues == steps::kBlockValues);

std::span<const float> DeviceSum::dither() { return steps::dither_table(); }

}  // namespace hemiola

namespace hemiola::steps {

const MicroBatchReport& NodeSteps::add(uint32_t index, uint32_t micro_batches,
                                       const Contribution& what,
                                       std::vector<RowGradient> row_gradients) {
  if (!added.empty() && what.device != device) {
    throw Error("a worker's contributions to one step must all have the same `device`");
  }
  device = what.device;
  const double weight = what.weight_in_mean();
  MicroBatchReport& report = added.emplace_back(
      index, what.examples, weight, what.values,
      device ? add_on_device(what, weight, index, micro_batches)
             : accumulator.add(what.tensors, weight, open, index, micro_batches));
  if (!rows) return report;
  if (weight == 0) row_gradients.clear();
  for (RowGradient& gradient : row_gradients) {
    gradient.scale(static_cast<float>(weight));
    report.row_bytes += gradient.keys.size() * sizeof(Key) + gradient.values.size() * sizeof(float);
  }
  if (!std::ranges::all_of(row_gradients, &RowGradient::is_finite))
    report.largest.push_back(kNotFinite);
  added_rows.push_back({index, std::move(row_gradients)});
  return report;
}

float* NodeSteps::copy_of_result() {
  if (late_steps == 0 || options.tuning.sabotage == Sabotage::overwrites_results) return nullptr;
  return copies_.try_emplace(open.step, accumulator.size()).first->second.data();
}

void NodeSteps::commit(const OpenStep& next) {
  accumulator.commit(*uncommitted);
  committed[open.step] = std::make_shared<CommittedStep>(
      *uncommitted, StepStart{next, accumulator.grid().state()}, copy_of_result());
  if (late_steps == 0) is_newcomer = false;
  if (late_steps > 0) --late_steps;
}

void NodeSteps::forget_steps_before(uint64_t step) {
  committed.erase(committed.begin(), committed.lower_bound(step));
  while (!copies_.empty() && copies_.begin()->first < step) {
    copies_.begin()->second.release(0, accumulator.size());
    released_copies_.insert(copies_.extract(copies_.begin()));
  }
}

std::vector<Exponent> NodeSteps::add_on_device(const Contribution& what, double weight,
                                               uint32_t index, uint32_t terms) {
  std::vector<Exponent> largest(what.tensors.size(), kUnused);
  std::vector<DeviceSum::Factors> factors(what.tensors.size());
  for (size_t t = 0; t < factors.size(); ++t) {
    if (what.tensors[t].empty()) continue;
    factors[t].weight = options.tensors[t].averaged ? static_cast<float>(weight) : 1;
    if (factors[t].weight == 0) continue;
    // Rounding is monotonic, so the largest value also gives the largest product.
    const auto bits = std::bit_cast<uint32_t>(what.tensors[t][0] * factors[t].weight);
    largest[t] = static_cast<Exponent>(bits >> 23 & 0xff);
    if (largest[t] == kNotFinite) {
      factors[t].scale = std::numeric_limits<float>::quiet_NaN();
    } else if (accumulator.grid().covers(t)) {
      const RoundingGrid::Units units = accumulator.grid().units(t, open, terms);
      for (size_t block = 0; block < blocks_for(options.tensors[t].size); ++block)
        factors[t].block_scales.push_back(power_of_two(-units.of_terms(block)));
      factors[t].phase = dither_phase(open.step, index, t);
    } else if (options.precision == SumPrecision::fixed64) {
      factors[t].scale = static_cast<float>(1 / open.ranges[t].unit(terms));
    }
    accumulator.mark_summed(t);
  }
  const bool keeps = options.tuning.sabotage == Sabotage::repeats_onto_old_sum && open.repeats > 0;
  device->add(factors, added.empty() && !keeps);
  return largest;
}

}  // namespace hemiola::steps
