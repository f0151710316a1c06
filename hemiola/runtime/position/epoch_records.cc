#include "hemiola/runtime/position/epoch_records.h"

#include <algorithm>

namespace hemiola::runtime {

std::vector<EpochRecord> EpochRecords::results(double now) const {
  std::vector<EpochRecord> results(complete().begin(), complete().end());
  if (pending_) results.push_back(ended(*pending_, results.size() + 1, now));
  return results;
}

void EpochRecords::begin_epochs() {
  has_epochs_ = true;
  pending_.reset();
}

void EpochRecords::begin(double now) {
  EpochRecord& record = records_.emplace_back();
  record.epoch = static_cast<uint32_t>(records_.size());
  record.elapsed = now;
  counters_ = {now, 0};
  is_open_ = true;
}

EpochRecord EpochRecords::ended(EpochRecord record, size_t number, double now) const {
  record.epoch = static_cast<uint32_t>(number);
  record.elapsed = now;
  if (record.seconds == 0) record.seconds = now - counters_.began;
  return record;
}

void EpochRecords::end(double now) {
  records_.back() = ended(records_.back(), records_.size(), now);
  is_open_ = false;
}

void EpochRecords::end_pending(double now) {
  if (!pending_) return;
  records_.push_back(ended(*pending_, records_.size() + 1, now));
  pending_.reset();
}

EpochRecord& EpochRecords::current() {
  if (has_epochs_ && !records_.empty()) return records_.back();
  if (!pending_) {
    pending_.emplace();
    counters_ = {records_.empty() ? 0 : records_.back().elapsed, 0};
  }
  return *pending_;
}

void EpochRecords::drop_last(bool has_updates) {
  records_.pop_back();
  is_open_ = false;
  lacks_updates_ = has_updates;
}

void EpochRecords::restore(const Position& position) {
  records_ = position.records;
  pending_ = position.pending;
  is_open_ = position.is_in_epoch();
}

void EpochRecords::log(const std::vector<Metric>& metrics) {
  EpochRecord& record = current();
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
  EpochRecord& record = current();
  record.samples += examples;
  record.seconds = now - counters_.began;
  record.elapsed = now;
  record.spread = spread;
}

void EpochRecords::add_steps(uint64_t examples, uint64_t with_loss, double loss) {
  EpochRecord& record = current();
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
