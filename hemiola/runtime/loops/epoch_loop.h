// Run::epochs() and Run::log(), and their counterparts for a framework that counts its own epochs.
#pragma once

#include <optional>
#include <vector>

#include "hemiola/runtime/loops/boundaries.h"

namespace hemiola::runtime {

class EpochLoop {
 public:
  EpochLoop(const Declarations& declared, WorkerSlot& slot, PositionTracker& position,
            EpochRecords& records, const ProgramModel& program, Operations& operations,
            ResultWriter& results, Boundaries& boundaries)
      : declared_(declared),
        slot_(slot),
        position_(position),
        records_(records),
        program_(program),
        operations_(operations),
        results_(results),
        boundaries_(boundaries) {}

  std::optional<int> first(uint32_t count);
  std::optional<int> next();
  void leave();
  void log(const std::vector<Metric>& metrics);
  void add_metrics(const std::vector<Metric>& metrics);
  void end_framework_epoch();

 private:
  void continue_from_target(uint32_t count);
  void begin_epoch(uint32_t index, uint32_t count, bool has_left = false);
  void end_epoch(bool has_left);
  std::optional<int> current() const;
  void report(bool announces_last);
  uint64_t work_done() const { return operations_.passes_with_changes() + program_.steps_done(); }

  const Declarations& declared_;
  WorkerSlot& slot_;
  PositionTracker& position_;
  EpochRecords& records_;
  const ProgramModel& program_;
  Operations& operations_;
  ResultWriter& results_;
  Boundaries& boundaries_;
  std::optional<uint64_t> work_before_epoch_;  // unknown after entering in the middle of one
};

}  // namespace hemiola::runtime
