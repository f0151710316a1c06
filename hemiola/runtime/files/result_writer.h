// A worker's part in writing the model and the summary. The job ends only when all nodes know that
// they are on disk: if the leader fails before that the next one writes them, and after that nobody
// does.
#pragma once

#include <algorithm>
#include <optional>

#include "hemiola/runtime/files/checkpoint_writer.h"
#include "hemiola/runtime/loops/progress_display.h"

namespace hemiola::runtime {

class ResultWriter {
 public:
  ResultWriter(const EngineConfig& config, const Declarations& declared, Variables& variables,
               const PositionTracker& position, const EpochRecords& records,
               BorrowedReplicas& replicas, CheckpointWriter& checkpoints, ProgressDisplay& display)
      : config_(config),
        declared_(declared),
        position_(position),
        records_(records),
        replicas_(replicas),
        checkpoints_(checkpoints),
        display_(display) {
    variables.add_counters("saved model", saved_);
  }

  // Collective, for Run::save(). Returns false after a disk error, or if rows were lost since the
  // start of the evaluation that directly precedes it.
  bool save_model(WorkerGeneration& generation);
  void note_save(bool has_succeeded) { saved_ = {epoch_of_save(), !has_succeeded}; }
  void note_evaluation() { last_evaluation_ = position_.pass() - 1; }
  // The result of a program that never calls save() is not a model that an earlier run has kept.
  void note_training() {
    if (declared_.description().saves_only_at_end) saved_ = {};
  }

  // Collective. A job that stops `at_boundary` writes a checkpoint first, and one that is short of
  // memory or nodes writes nothing else. Throws Error in the workers in which writing has failed.
  void conclude(WorkerGeneration& generation, Concluded how, bool at_boundary);

 private:
  uint32_t epoch_of_save() const {
    const size_t begun = records_.all().size() + records_.pending().has_value();
    return static_cast<uint32_t>(std::max<size_t>(begun, 1));
  }
  // Whether the run has resumed and completed no pass since.
  bool has_no_new_work(const WorkerGeneration& generation) const;
  bool has_outdated_metrics(WorkerGeneration& generation) const;
  void warn_of_outdated_model(const WorkerGeneration& generation) const;
  PartialEpoch describe_partial_epoch(WorkerGeneration& generation, bool saves) const;
  // Returns false if another worker has failed.
  bool report_and_save(WorkerGeneration& generation, bool early);
  void publish_summary(WorkerGeneration& generation, Concluded how) const;

  const EngineConfig& config_;
  const Declarations& declared_;
  const PositionTracker& position_;
  const EpochRecords& records_;
  BorrowedReplicas& replicas_;
  CheckpointWriter& checkpoints_;
  ProgressDisplay& display_;
  std::optional<uint32_t> last_evaluation_;  // its pass
  // Of the last Run::save(). After a failure, the folder's model of that epoch may be another one.
  struct {
    uint32_t epoch = 0;  // from 1; 0 if there was none
    uint32_t has_failed = false;
  } saved_;
};

}  // namespace hemiola::runtime
