// A worker's part in writing checkpoints (storage/checkpoint.h). The calls that take a generation
// are collective, and require that the workers are synchronised at the tracker's latest boundary.
#pragma once

#include <optional>

#include "hemiola/runtime/steps/program_model.h"

namespace hemiola::runtime {

// Throws on a node whose part of the model is not finite, before anything is written.
void gather_finite_model(WorkerGeneration& generation, BorrowedReplicas& replicas);
// The first worker of each node gets its shards. Nothing is returned if rows stay in transit.
std::optional<std::vector<ShardContent>> shards_of_tables(WorkerGeneration& generation,
                                                          const Declarations& declared,
                                                          bool for_checkpoint);
bool has_last_checkpoint(WorkerGeneration& generation);

class CheckpointWriter {
 public:
  CheckpointWriter(const EngineConfig& config, const Declarations& declared,
                   const PositionTracker& position, const EpochRecords& records,
                   BorrowedReplicas& replicas, ProgramModel& program)
      : config_(config),
        declared_(declared),
        position_(position),
        records_(records),
        replicas_(replicas),
        program_(program) {}

  void request() { is_requested_ = true; }
  bool is_requested() const { return is_requested_; }
  bool is_due_by_epochs() const;

  // A run with sync.strict can resume only between passes. This copies the model into memory, and a
  // checkpoint during the pass has that copy.
  void keep_start_of_pass(WorkerGeneration& generation);
  void write_if_due(WorkerGeneration& generation);
  // On the leader of local steps, without the other workers. A mean could take minutes, whereas a
  // resume from this replica loses only their steps since the last exchange. If it is no good
  // collector, checkpoints need a pause.
  bool leader_writes_alone(const WorkerGeneration& generation) const;
  void write_own_replica_if_due(WorkerGeneration& generation);
  // A failure that must fail the job is kept in error(), so the program can still save its model.
  void write_after_loop(WorkerGeneration& generation);
  const std::optional<Error>& error() const { return error_; }
  // The second repeats the first unless it has succeeded, waits for disk space, and throws Error.
  void write_last(WorkerGeneration& generation);
  void ensure_last(WorkerGeneration& generation);

  // Without any other node, when a job with steps has failed. Returns the checkpoint's path.
  std::string write_alone(const Checkpoints& checkpoints, const std::string& folder);

 private:
  enum class Occasion : uint8_t { periodic, requested, last };

  void write(WorkerGeneration& generation, Occasion occasion);
  // Tries one machine after another. Returns whether the last attempt has found a disk full.
  bool write_and_wait(WorkerGeneration& generation, Occasion occasion);
  std::optional<std::vector<Part>> parts_of_rows(WorkerGeneration& generation);
  void begin(WorkerGeneration& generation, Checkpoints::Plan plan, std::vector<Part> rows,
             double elapsed, Occasion occasion);
  bool is_in_blocks(const WorkerGeneration& generation) const;
  double elapsed(WorkerGeneration& generation) const;  // seconds of training, as a resume counts
  // All that a checkpoint has besides rows.
  Manifest manifest(const Checkpoints& checkpoints) const;
  Snapshot snapshot_of_program();

  const EngineConfig& config_;
  const Declarations& declared_;
  const PositionTracker& position_;
  const EpochRecords& records_;
  BorrowedReplicas& replicas_;
  ProgramModel& program_;
  bool is_requested_ = false;
  bool has_warned_of_size_ = false, has_warned_of_wait_ = false;
  std::optional<Error> error_;
};

}  // namespace hemiola::runtime
