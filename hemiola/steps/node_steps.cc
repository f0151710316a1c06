#include "hemiola/steps/node_steps.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "hemiola/error.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola {

static_assert(DeviceSum::kBlockValues == steps::kBlockValues);

std::span<const float> DeviceSum::dither() { return steps::dither_table(); }

}  // namespace hemiola

namespace hemiola::steps {

void NodeSteps::add(MicroBatches of, uint32_t micro_batches, const Contribution& what,
                    std::shared_ptr<MicroBatchSummary> summary,
                    std::vector<RowGradient> row_gradients) {
  if (has_sum() && what.device != device) {
    throw Error("a worker's contributions to one step must all have the same `device`");
  }
  device = what.device;
  if (device) {
    const bool keeps =
        options.tuning.sabotage == Sabotage::repeats_onto_old_sum && open.repeats > 0;
    if (!has_sum() && !keeps) device->begin(units(micro_batches));
    device->add(dither_phases(of.first));
    enqueued.push_back({of, what.examples, std::move(summary)});
  } else {
    const double weight = what.weight_in_mean();
    added.emplace_back(of, what.examples, weight, what.values,
                       accumulator.add(what.tensors, weight, open, of.first, micro_batches));
  }
  if (rows) add_rows(std::move(row_gradients));
}

void NodeSteps::add_rows(std::vector<RowGradient> gradients) {
  collect_finished();
  HEMIOLA_CHECK(enqueued.empty());
  MicroBatchReport& report = added.back();
  if (report.weight == 0) gradients.clear();
  for (RowGradient& gradient : gradients) {
    gradient.scale(static_cast<float>(report.weight));
    report.row_bytes += gradient.keys.size() * sizeof(Key) + gradient.values.size() * sizeof(float);
  }
  if (!std::ranges::all_of(gradients, &RowGradient::is_finite))
    report.largest.push_back(kNotFinite);
  added_rows.push_back({report.of.first, std::move(gradients)});
}

void NodeSteps::collect_finished() {
  for (; !enqueued.empty(); enqueued.pop_front()) {
    const auto& [of, examples, summary] = enqueued.front();
    const MicroBatchSummary::Numbers* const numbers = summary->poll();
    if (!numbers) return;
    HEMIOLA_CHECK(numbers->largest.size() == options.tensors.size());
    const double weight = numbers->weight < 0 ? static_cast<double>(examples) : numbers->weight;
    std::vector<Exponent> largest(options.tensors.size(), kUnused);
    for (size_t t = 0; t < largest.size(); ++t) {
      const float factor = options.tensors[t].averaged ? static_cast<float>(weight) : 1;
      if (numbers->largest[t] < 0 || factor == 0) continue;
      // Rounding is monotonic, so the largest value also gives the largest product.
      const auto bits = std::bit_cast<uint32_t>(numbers->largest[t] * factor);
      largest[t] = static_cast<Exponent>(bits >> 23 & 0xff);
      accumulator.mark_summed(t);
    }
    added.emplace_back(of, examples, weight, numbers->values, std::move(largest));
  }
}

void NodeSteps::clear_sum() {
  accumulator.clear();
  added.clear();
  added_rows.clear();
  enqueued.clear();
  uncommitted.reset();
}

ResultPlace NodeSteps::place_of_result(const StepOutcome& outcome, bool is_alone) const {
  if (!device || late_steps > 0) return ResultPlace::host;
  if (has_sum() && (is_alone || options.tuning.sabotage == Sabotage::never_downloads))
    return ResultPlace::device_sums;
  for (size_t t = 0; t < outcome.largest.size(); ++t) {
    if (outcome.largest[t] != kUnused && !device->takes_result(t)) return ResultPlace::host;
  }
  return ResultPlace::device_results;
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

DeviceSum::Units NodeSteps::units(uint32_t terms) const {
  const RoundingGrid& grid = accumulator.grid();
  DeviceSum::Units units{.scales = std::vector<float>(options.tensors.size(), 1),
                         .exponents = std::vector<int8_t>(grid.blocks()),
                         .phases_of_total = dither_phases(kDitherOfResult)};
  for (size_t t = 0; t < options.tensors.size(); ++t) {
    if (grid.covers(t)) {
      const RoundingGrid::Units of_tensor = grid.units(t, open, terms);
      const auto exponents = std::span(units.exponents)
                                 .subspan(grid.first_block(t), blocks_for(options.tensors[t].size));
      for (size_t block = 0; block < exponents.size(); ++block)
        exponents[block] = static_cast<int8_t>(of_tensor.of_terms(block));
      units.offset_of_total = of_tensor.total_offset;
    } else if (options.precision == SumPrecision::fixed64) {
      units.scales[t] = static_cast<float>(1 / open.ranges[t].unit(terms));
    }
  }
  return units;
}

std::vector<uint32_t> NodeSteps::dither_phases(uint32_t micro_batch) const {
  std::vector<uint32_t> phases(accumulator.is_compressed() ? options.tensors.size() : 0);
  for (size_t t = 0; t < phases.size(); ++t)
    phases[t] = static_cast<uint32_t>(dither_phase(open.step, micro_batch, t));
  return phases;
}

}  // namespace hemiola::steps
