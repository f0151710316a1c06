// When the node that owns a parameter row and all nodes that keep backups of it have failed, the
// last checkpoint is the only source left. CheckpointRows restores such rows while the job keeps
// running. A row belongs to a *table* (a matrix of parameters), has a *key* (its id), and is part
// of a *partition* (a group of rows that one node owns).
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/core/state_machine.h"
#include "hemiola/storage/checkpoint_reader.h"
#include "hemiola/storage/gradual_verifier.h"
#include "hemiola/table/recovery/row_source.h"

namespace hemiola {

// Each node has one object of this class. The folder of checkpoints may also contain checkpoints of
// other *runs* (executions of the job), so the nodes use the newest complete checkpoint that any
// node began to write in this run. Each node calls newest(), and all pass the highest result as
// `number`. The last resort, and the only choice if `number` is 0, is the checkpoint that the run
// has resumed from.
class CheckpointRows final : public RowSource {
 public:
  // Gets the severity and the text of a log message.
  using Log = std::function<void(Level, const std::string&)>;

  // `begun` has the sequence numbers of the checkpoints that this node began to write
  // (Checkpoints::begun()). `resumed` is the path of the checkpoint that the run has resumed from,
  // or empty. `now` describes the tables of the running job. If it points to names for their rows,
  // such as words or user ids, those must outlive this object.
  //
  // A node that does not see `folder` has only `resumed`, which may be far older than the
  // checkpoint from which the other nodes restore their rows. Such a node can set
  // `accepts_outdated` to false, and then restores nothing if it does not see the checkpoint with
  // that `number`.
  CheckpointRows(std::string folder, std::vector<uint32_t> begun, std::string resumed, JobData now,
                 Log log, bool accepts_outdated = true);

  // Returns the newest number in `begun` whose checkpoint is complete, or 0 if there is none. A
  // checkpoint is complete if it has a manifest (the list of its files).
  uint32_t newest() override;
  // Verifies the checksums of about 16 MB more of the checkpoint with this number, and returns
  // false if it must be called again. If the checkpoint is damaged, it falls back to an older one.
  bool prepare(uint32_t number) override;
  // Finishes what prepare() has left to do, and returns a description of the chosen checkpoint for
  // log messages. An empty string means that no checkpoint is usable.
  std::string open(uint32_t number) override;
  // For a table whose keys are 0 to n - 1: copies one row from the open checkpoint into `row`. It
  // always returns true, unlike other implementations of RowSource.
  bool fill(TableId table, Key key, std::span<float> row) override;
  // For a table whose keys are any 64-bit ids: calls `visit` for each saved row of a partition.
  void each_in_partition(TableId table, uint32_t partition, const Visit& visit) override;
  void close() override { reader_.reset(); }

 private:
  // The paths of the checkpoints to try, the newest last.
  std::vector<std::string> candidates(uint32_t number) const;
  void warn_of(const Error& error) const;

  const std::string folder_;
  const std::vector<uint32_t> begun_;
  const std::string resumed_;
  const JobData now_;
  const Log log_;
  const bool accepts_outdated_;
  std::optional<std::vector<std::string>> candidates_;  // set from prepare() until open()
  std::optional<GradualVerifier> verifier_;             // verifies candidates_->back()
  std::optional<CheckpointReader> reader_;
};

}  // namespace hemiola
