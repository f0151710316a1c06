// Follows one worker through its program, and knows its Position at every boundary. It sends
// nothing.
//
// A process that joins or resumes has a *target*, and is *on its way* until it arrives there. A
// boundary exists only where the way is clear: it has no writes, and its results are small enough
// to keep.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/cluster/work/progress_log.h"
#include "hemiola/error.h"
#include "hemiola/runtime/position/epoch_records.h"

namespace hemiola::runtime {

class PositionTracker {
 public:
  PositionTracker(const Variables& variables, EpochRecords& records)
      : variables_(variables), records_(records) {}

  // Takes the pass from the log, and the `target` unless it is empty.
  void start(const ProgressLog& log, const Bytes& target, bool joins);

  uint32_t pass() const { return pass_; }      // of the next collective operation
  double seconds() const { return seconds_; }  // at the end of the last one
  void end_pass(double seconds) { ++pass_, seconds_ = seconds; }

  // The latest boundary, without its records. It has a loop only while that loop has boundaries.
  const Position& here() const { return here_; }
  Bytes encode() const;
  const Position::Epoch* epoch() const { return here_.is_in_epoch() ? &*here_.epoch : nullptr; }
  bool has_boundary_ahead() const { return epoch() || (here_.loop && !here_.loop->has_ended()); }
  // Why a loop that begins now has no boundaries. Empty if it has.
  std::string_view obstacle() const { return obstacle_; }

  // The first two save the variables, and the third only the counters.
  void mark_epoch(Position::Epoch epoch);
  void mark_loop(Position::InnerLoop loop);
  void mark_blocks(std::vector<double> result = {});
  // Makes the loop over epochs end where its last epoch has begun, unless that has changed a
  // variable.
  void take_back_epoch();
  // Forgets the inner loop that has ended, and keeps its result.
  void close_loop();
  void keep_result(const std::string& name, const std::vector<double>& values);
  // A value that all later boundaries have, without being on any way. It is null until it is set.
  const std::vector<double>* note(const std::string& name) const;
  void set_note(const std::string& name, std::vector<double> values);
  void note_write();

  // Null once the process has arrived.
  const Position* target() const { return target_ ? &*target_ : nullptr; }
  bool joins() const { return joins_; }
  // Whether the loop that the program begins now is the target's, and not an earlier one.
  bool is_target_loop(const std::string& name);
  std::vector<double> recall(const std::string& name);
  // Like recall(), but later processes get `values`. The result is empty if the job has none.
  std::vector<double> replace(const std::string& name, std::vector<double> values);
  void enter_target_epoch(uint32_t count);
  void arrive();
  // The error for a program that `has_done` something else than the job did on its way.
  Error deviation(std::string_view has_done) const;

 private:
  size_t results_left(const std::string& name);
  KeptResults& results_of(Position& position) const {
    return here_.epoch ? position.in_epoch : position.before_epochs;
  }

  const Variables& variables_;
  EpochRecords& records_;
  uint32_t pass_ = 0;
  double seconds_ = 0;
  Position here_;
  SavedVariables at_previous_epoch_;
  std::string_view obstacle_;
  uint64_t kept_bytes_ = 0;  // in results_of(here_)

  std::optional<Position> target_;
  bool joins_ = false;
  std::map<std::string, size_t> recalled_;
};

}  // namespace hemiola::runtime
