#include "hemiola/runtime/position/epoch_records.h"

#include <algorithm>

namespace hemiola::runtime {

void EpochRecords::begin(double now) {
  EpochRecord& record = records_.emplace_back();
  record.epoch = static_cast<uint32_t>(records_.size());
  record.elapsed = now;
  counters_ = {now, 0};
  is_open_ = true;
}

void EpochRecords::end(double now) {
  EpochRecord& record = records_.back();
  record.elapsed = now;
  if (record.seconds == 0) record.seconds = now - counters_.began;
  is_open_ = false;
}

void EpochRecords::drop_last(bool has_updates) {
  records_.pop_back();
  is_open_ = false;
  lacks_updates_ = has_updates;
}

void EpochRecords::restore(const Position& position) {
  records_ = position.records;
  is_open_ = position.is_in_epoch();
}

void EpochRecords::log(const std::vector<Metric>& metrics) {
  EpochRecord& record = records_.back();
  for (const Metric& metric : metrics) {
    const auto same = std::ranges::find(record.metrics, metric.name, &Metric::name);
    if (metric.name == "loss") {
      record.loss = metric.value;
    } else if (same != record.metrics.end()) {
      same->value = metric.value;
    } else {
      record.metrics.push_back(metric);
    }
  }
}

void EpochRecords::add_blocks(uint64_t examples, double now, std::optional<double> spread) {
  EpochRecord& record = records_.back();
  record.samples += examples;
  record.seconds = now - counters_.began;
  record.elapsed = now;
  record.spread = spread;
}

void EpochRecords::add_steps(uint64_t examples, uint64_t with_loss, double loss) {
  EpochRecord& record = records_.back();
  const bool had_loss = record.samples > counters_.samples_without_loss;
  record.samples += examples;
  counters_.samples_without_loss += examples - with_loss;
  if (with_loss == 0) {
    if (!had_loss && loss != 0) record.loss = loss;
    return;
  }
  // The running mean must not start from a loss that is not finite.
  if (!had_loss) record.loss = loss;
  const auto all_with_loss = static_cast<double>(record.samples - counters_.samples_without_loss);
  record.loss += static_cast<double>(with_loss) / all_with_loss * (loss - record.loss);
}

}  // namespace hemiola::runtime
