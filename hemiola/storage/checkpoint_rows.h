// Restores rows that no node has any more, from the run's last checkpoint.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/core/state_machine.h"
#include "hemiola/storage/checkpoint_reader.h"
#include "hemiola/table/survival/handover_state.h"

namespace hemiola {

// One node's. The nodes of a view use the newest checkpoint that any of them knows to be of this
// run, because the folder may also hold checkpoints of other runs.
class CheckpointRows final : public RowSource {
 public:
  using Log = std::function<void(Level, const std::string&)>;

  // begun: see Checkpoints::begun(). resumed: the one that the run resumed from, or empty. `now`:
  // its names must outlive this.
  CheckpointRows(std::string folder, std::vector<uint32_t> begun, std::string resumed, JobData now,
                 Log log);

  // The newest of `begun` that has a manifest.
  uint32_t newest() override;
  std::string open(uint32_t number) override;
  bool fill(TableId table, Key key, std::span<float> row) override;
  void close() override { reader_.reset(); }

 private:
  // All nodes wait meanwhile: up to this size the files are read whole and their checksums
  // compared; of larger checkpoints only the sizes are checked.
  static constexpr uint64_t kVerifiedBytes = uint64_t{256} << 20;

  bool try_open(const std::string& path, const Manifest* newer);

  const std::string folder_;
  const std::vector<uint32_t> begun_;
  const std::string resumed_;
  const JobData now_;
  const Log log_;
  std::optional<CheckpointReader> reader_;
};

}  // namespace hemiola
