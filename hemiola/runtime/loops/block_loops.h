// Run::blocks(), for_each_block() and evaluate(), each on a BlockPass. In the last two the program
// has pointers into the engine, so the whole loop is one attempt, and a membership change aborts
// its block.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "hemiola/runtime/loops/block_pass.h"

namespace hemiola::runtime {

std::optional<WorkerId> first_unequal_worker(std::span<const double> hashes);

class BlockLoops {
 public:
  BlockLoops(const EngineConfig& config, const Declarations& declared, WorkerSlot& slot,
             PositionTracker& position, EpochRecords& records, WorkerModel& model,
             Operations& operations, Boundaries& boundaries, BlockPass& pass)
      : config_(config),
        declared_(declared),
        slot_(slot),
        position_(position),
        records_(records),
        model_(model),
        operations_(operations),
        boundaries_(boundaries),
        pass_(pass) {}

  std::optional<Examples> first_examples(size_t count, size_t size, const BlockOptions& given);
  std::optional<Examples> next_examples(size_t count, size_t size);
  void for_each_block(const BlockPlan& plan, const std::function<void(Block&)>& body);
  std::vector<Metric> evaluate(const Evaluation& evaluation);

  void add(double value, size_t which);
  void step(size_t examples);
  const Totals& totals() const { return totals_; }

 private:
  // Returns false, with totals() set, if the job has finished this loop. `meet` precedes a new one.
  bool open(BlockPass::Options options, const std::string& arguments,
            const std::function<void(const Operations::Call&)>& meet);
  void close();
  void set_totals(std::span<const double> values);
  void evaluate_parts(WorkerGeneration& generation, const Evaluation& evaluation);
  // Only then does the engine see every change of the model.
  bool has_only_tables() const { return declared_.replicas().empty() && !declared_.exact_steps(); }

  const EngineConfig& config_;
  const Declarations& declared_;
  WorkerSlot& slot_;
  PositionTracker& position_;
  EpochRecords& records_;
  WorkerModel& model_;
  Operations& operations_;
  Boundaries& boundaries_;
  BlockPass& pass_;

  uint64_t changes_before_ = 0;  // Operations::passes_with_changes() at the loop's start
  bool stepped_in_block_ = false;
  Totals totals_;
};

}  // namespace hemiola::runtime
