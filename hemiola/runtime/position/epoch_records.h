// The times and metrics of the epochs. Times are seconds since the run began.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "hemiola/events.h"
#include "hemiola/runtime/position/variables.h"

namespace hemiola::runtime {

class EpochRecords {
 public:
  explicit EpochRecords(Variables& variables) { variables.add_counters("epoch", counters_); }

  std::span<const EpochRecord> all() const { return records_; }
  std::span<const EpochRecord> complete() const { return all().first(records_.size() - is_open_); }
  bool is_open() const { return is_open_; }  // the last record is that of a running epoch
  // Whether the model has updates of an epoch that has no record.
  bool lacks_updates() const { return lacks_updates_; }

  void begin(double now);
  void end(double now);
  void drop_last(bool has_updates);
  void restore(const Position& position);

  // These change the last record.
  void log(const std::vector<Metric>& metrics);
  void add_blocks(uint64_t examples, double now, std::optional<double> spread);
  // `loss` is the mean over the examples `with_loss`. Without any, a loss that is not finite stands
  // until a step has a finite one, so that a diverged run does not show 0.
  void add_steps(uint64_t examples, uint64_t with_loss, double loss);

 private:
  std::vector<EpochRecord> records_;
  bool is_open_ = false, lacks_updates_ = false;
  struct {
    double began = 0;
    uint64_t samples_without_loss = 0;
  } counters_;
};

}  // namespace hemiola::runtime
