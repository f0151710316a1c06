// One worker's way through the pass of a loop over blocks, across pauses and membership changes.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/block.h"
#include "hemiola/runtime/loops/boundaries.h"

namespace hemiola::runtime {

// Thread safety: only begin_generation() is called on the engine's side. The program changes what
// it uses only within attempts.
class BlockPass {
 public:
  struct Options {
    std::string name;
    BlockPlan plan;
    Purpose purpose = Purpose::training;
    bool holds_blocks = false;  // a membership change does not abort them (held_blocks.h)
    bool only_reads = false;
    WorkerSlot::Attempt synchronise = {};  // when the worker gets no more blocks
    bool has_boundaries = false;
  };

  BlockPass(const EngineConfig& config, const Declarations& declared, Variables& variables,
            const PositionTracker& position, WorkerModel& model, Operations& operations,
            CheckpointWriter& checkpoints, Boundaries& boundaries, ProgressDisplay& display)
      : config_(config),
        declared_(declared),
        position_(position),
        model_(model),
        operations_(operations),
        checkpoints_(checkpoints),
        boundaries_(boundaries),
        display_(display) {
    variables.add_counters("loops over blocks", loops_);
  }

  void begin_generation(WorkerGeneration& generation);
  void open(WorkerGeneration& generation, Options options);
  const Options& options() const { return options_; }

  // Returns null when the pass is closed.
  const Work* take_block(WorkerGeneration& generation);
  const Work* current() const { return current_ ? &current_->work : nullptr; }
  std::vector<double>& sums() { return sums_; }  // of the current block
  void finish_block(WorkerGeneration& generation, double examples);
  // Closes the pass with blocks that the workers have divided without the scheduler.
  void close_with(WorkerGeneration& generation, std::vector<BlockDone> done);
  // `reduced` has the sums of SharedState::spread().
  const PassTotals& totals() const { return totals_; }

 private:
  struct CurrentBlock {
    Work work;
    Instant began;
    Duration blocked_before;
    bool timed = true;  // false if it began in an earlier generation
  };

  bool uses_stamps() const { return options_.holds_blocks && declared_.has_stamps(); }
  bool may_stop() const { return options_.has_boundaries || !position_.has_boundary_ahead(); }
  std::shared_ptr<const BlockPlan> plan_for(WorkerGeneration& generation) const;
  void open_client(WorkerGeneration& generation);
  std::optional<PassTotals> try_to_close(WorkerGeneration& generation, std::vector<BlockDone> done);
  void pause(WorkerGeneration& generation);
  void end(WorkerGeneration& generation, PassTotals totals);

  const EngineConfig& config_;
  const Declarations& declared_;
  const PositionTracker& position_;
  WorkerModel& model_;
  Operations& operations_;
  CheckpointWriter& checkpoints_;
  Boundaries& boundaries_;
  ProgressDisplay& display_;

  uint32_t loops_ = 0;  // that are complete and do not only read; it seeds the order of the blocks
  Options options_;
  std::optional<CurrentBlock> current_;
  std::vector<double> sums_;
  FinishedBlocks finished_;
  double opened_at_ = 0;  // in the job's seconds
  PassTotals totals_;
};

}  // namespace hemiola::runtime
