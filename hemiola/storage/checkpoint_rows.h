// When the node that owns a parameter row and all nodes that keep backups of it have failed, the
// last checkpoint is the only source left. CheckpointRows restores such rows while the job keeps
// running.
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

// Each node has one instance. The folder may also contain checkpoints of other runs, so the nodes
// use the newest checkpoint that at least one of them knows to belong to this run.
class CheckpointRows final : public RowSource {
 public:
  using Log = std::function<void(Level, const std::string&)>;

  // `begun` has the numbers of the checkpoints that this node began to write
  // (Checkpoints::begun()). `resumed` is the path of the checkpoint that the run has resumed from,
  // or empty. `now` describes the running job's tables, and the names (string ids) of rows in it
  // must outlive this object.
  CheckpointRows(std::string folder, std::vector<uint32_t> begun, std::string resumed, JobData now,
                 Log log);

  // The newest of `begun` that is complete, which means that it has a manifest (the list of its
  // files).
  uint32_t newest() override;
  // Verifies a portion of the checksums of the checkpoint with this number, and returns false if it
  // must be called again. It falls back to an older checkpoint if one is damaged.
  bool prepare(uint32_t number) override;
  std::string open(uint32_t number) override;
  bool fill(TableId table, Key key, std::span<float> row) override;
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
  std::optional<std::vector<std::string>> candidates_;  // while one is being chosen
  std::optional<GradualVerifier> verifier_;             // of the last of them
  std::optional<CheckpointReader> reader_;
};

}  // namespace hemiola
