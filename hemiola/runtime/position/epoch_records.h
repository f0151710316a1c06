// The times and metrics of the epochs. Times are seconds since the run began.
//
// A program without epochs() adds its work to a *pending* record instead. That gets its number and
// joins the others when the program logs, or when a framework's epoch or the run ends.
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
  const std::optional<EpochRecord>& pending() const { return pending_; }
  // The complete records, and the pending one as if it ended now.
  std::vector<EpochRecord> results(double now) const;
  bool has_epochs() const { return has_epochs_; }
  bool counts_work() const { return is_open_ || !has_epochs_; }
  // Whether the model has updates of an epoch that has no record.
  bool lacks_updates() const { return lacks_updates_; }

  void begin_epochs();  // from now on, only the work in epochs counts
  void begin(double now);
  void end(double now);
  void end_pending(double now);  // if there is one
  void drop_last(bool has_updates);
  void restore(const Position& position);

  // These change the record of the latest epoch, or else the pending one.
  void log(const std::vector<Metric>& metrics);
  void add_blocks(uint64_t examples, double now, std::optional<double> spread);
  // `loss` is the mean over the examples `with_loss`. Without any, a loss that is not finite stands
  // until a step has a finite one, so that a diverged run does not show 0.
  void add_steps(uint64_t examples, uint64_t with_loss, double loss);

 private:
  EpochRecord& current();
  EpochRecord ended(EpochRecord record, size_t number, double now) const;

  std::vector<EpochRecord> records_;
  std::optional<EpochRecord> pending_;
  bool has_epochs_ = false, is_open_ = false, lacks_updates_ = false;
  struct {
    double began = 0;
    uint64_t samples_without_loss = 0;
  } counters_;
};

}  // namespace hemiola::runtime
