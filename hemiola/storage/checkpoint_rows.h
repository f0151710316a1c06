// Restores rows from a checkpoint into a running job, when their owner and all backups have failed.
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

// The folder may also hold checkpoints of other runs, so each node calls newest(), and all pass the
// highest result as `number`. The last resort, and the only choice for 0, is the checkpoint that
// the run has resumed from.
class CheckpointRows final : public RowSource {
 public:
  using Log = std::function<void(Level, const std::string&)>;

  // `begun` is Checkpoints::begun(), and `resumed` a path or empty. The row names in `now` must
  // outlive this object. A node that does not see `folder` has only `resumed`, which may be far
  // older than what the others restore. Without `accepts_outdated` it then restores nothing.
  CheckpointRows(std::string folder, std::vector<uint32_t> begun, std::string resumed, JobData now,
                 Log log, bool accepts_outdated = true);

  // The newest number in `begun` whose checkpoint is complete, or 0.
  uint32_t newest() override;
  // Verifies the checksums of about 16 MB more of the checkpoint with this number, and returns
  // false if it must be called again. If the checkpoint is damaged, it falls back to an older one.
  bool prepare(uint32_t number) override;
  // Finishes prepare(). Returns a description of the checkpoint, which is empty if none is usable.
  std::string open(uint32_t number) override;
  // Always returns true.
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
  const bool accepts_outdated_;
  std::optional<std::vector<std::string>> candidates_;  // set from prepare() until open()
  std::optional<GradualVerifier> verifier_;             // verifies candidates_->back()
  std::optional<CheckpointReader> reader_;
};

}  // namespace hemiola
