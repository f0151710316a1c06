#include "hemiola/runtime/loops/epoch_loop.h"

#include <fmt/format.h>

#include "hemiola/run.h"
#include "hemiola/runtime/files/run_report.h"

namespace hemiola::runtime {

std::optional<int> EpochLoop::first(uint32_t count) {
  boundaries_.before_collective("epochs()");
  if (position_.epoch()) throw Error("epochs() cannot be nested; use a plain loop inside an epoch");
  if (position_.here().epoch) {
    throw Error(
        "a run has only one loop over epochs(); make its phases ranges of epochs, as with `if "
        "epoch < 3`");
  }
  if (operations_.has_written()) position_.note_write();
  if (!position_.obstacle().empty()) {
    throw Error(fmt::format("epochs() cannot begin, because {}", position_.obstacle()));
  }
  operations_.leave_blocks(false);
  records_.begin_epochs();
  position_.target() ? continue_from_target(count) : begin_epoch(0, count);
  if (!current()) boundaries_.end_loop(false);
  return current();
}

void EpochLoop::continue_from_target(uint32_t count) {
  if (!position_.target()->epoch) throw position_.deviation("has an additional epochs()");
  const Position::Epoch saved = *position_.target()->epoch;
  const bool is_mid_epoch = position_.target()->loop.has_value();
  if (position_.joins() && saved.count != count) {
    throw position_.deviation(
        fmt::format("has a loop of {} epochs instead of {}", count, saved.count));
  }
  position_.enter_target_epoch(count);
  report(false);
  if (is_mid_epoch && saved.index < count) return;
  boundaries_.arrive_between_epochs();
  if (position_.joins()) {
    work_before_epoch_ = work_done();
    return boundaries_.enter_job();
  }
  if (records_.is_open()) records_.drop_last(is_mid_epoch);
  const bool stays_ended = saved.has_ended && saved.count == count && count != Run::kEndless;
  if (stays_ended && saved.index < count && !declared_.description().stops_early) {
    boundaries_.warn(
        fmt::format("nothing is trained, because the script left its loop in epoch {} of {}; to "
                    "continue, resume with another number of epochs",
                    saved.index, count));
  }
  begin_epoch(saved.index, count, stays_ended);
}

void EpochLoop::begin_epoch(uint32_t index, uint32_t count, bool has_left) {
  const bool has_ended = has_left || index >= count;
  if (!has_ended) {
    records_.begin(position_.seconds());
    work_before_epoch_ = work_done();
  }
  boundaries_.mark(Position::Epoch{index, count, has_ended});
}

void EpochLoop::end_epoch(bool has_left) {
  records_.end(position_.seconds());
  results_.note_training();
  begin_epoch(position_.epoch()->index + 1, position_.epoch()->count, has_left);
}

std::optional<int> EpochLoop::current() const {
  return position_.epoch() ? std::optional<int>(position_.epoch()->index) : std::nullopt;
}

std::optional<int> EpochLoop::next() {
  boundaries_.before_collective("the end of the epoch");
  if (const Position* target = position_.target()) {
    // With another number of epochs, a program may no longer evaluate in this one.
    if (position_.joins() || !target->loop->evaluates)
      throw position_.deviation("lacks a loop of " + target->loop->arguments);
    boundaries_.arrive_between_epochs();
  }
  const auto save_epoch = [this] {
    end_epoch(false);
    boundaries_.save_alone();
  };
  operations_.ensure_updates_applied({.name = "the end of the epoch", .before_end = save_epoch});
  end_epoch(false);
  report(true);
  current() ? boundaries_.pause_between_epochs() : boundaries_.end_loop(true);
  return current();
}

void EpochLoop::leave() {
  if (!position_.epoch() || !boundaries_.is_break()) return;
  const bool is_endless = position_.epoch()->count == Run::kEndless;
  end_epoch(true);
  boundaries_.leave_loop([this, is_endless] {
    // A loop that tests for its end first has not used this epoch's number.
    if (is_endless && work_before_epoch_ == work_done()) position_.take_back_epoch();
    report(true);
  });
}

void EpochLoop::log(const std::vector<Metric>& metrics) {
  boundaries_.settle();
  if (metrics.empty()) return;
  records_.log(metrics);
  if (!records_.pending()) return;
  records_.end_pending(position_.seconds());
  if (!position_.target()) report(true);
}

void EpochLoop::add_metrics(const std::vector<Metric>& metrics) {
  boundaries_.settle();
  if (!metrics.empty()) records_.log(metrics);
}

// The framework prints its epochs and plots its metrics itself, so the record is not announced.
void EpochLoop::end_framework_epoch() {
  if (position_.here().epoch || position_.target()) return;
  constexpr const char* kName = "the end of the framework's epoch";
  boundaries_.before_collective(kName);
  // This gives the workers a common time, and adds up their tallies of local steps.
  operations_.run({.name = kName, .averages = false, .before_end = boundaries_.save_alone});
  if (!records_.pending() || records_.pending()->samples == 0) return;
  records_.end_pending(position_.seconds());
  report(false);
}

void EpochLoop::report(bool announces_last) {
  const auto complete = records_.complete();
  const auto& epoch = position_.here().epoch;
  const uint32_t planned =
      epoch && epoch->count != Run::kEndless
          ? static_cast<uint32_t>(complete.size()) - epoch->index + epoch->count
          : 0;
  slot_.try_once([&](WorkerGeneration& generation) {
    RunReport* const to = generation.report();
    if (!to) return;
    // The workers' common time is that of their last collective operation, and steps are none.
    const auto& loop = position_.here().loop;
    const bool is_between_steps = announces_last && !epoch && loop && !loop->has_ended();
    to->add_records(complete, announces_last, planned,
                    is_between_steps ? std::optional(generation.job_seconds()) : std::nullopt);
  });
}

}  // namespace hemiola::runtime
