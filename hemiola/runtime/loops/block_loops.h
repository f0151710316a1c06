// Implements the loops over blocks that the user's training program (below: the program) calls:
// Run::blocks(), for_each_block() and evaluate(). In such a loop each worker asks the scheduler,
// which runs on the coordinating node (the *leader*), for blocks (parts of the data) until every
// block of the *plan* (BlockPlan, the list of the loop's blocks) is done. The whole loop is one
// *pass*, and takes one entry in the job's record of completed work, the progress log
// (operations.h).
//
// When a node fails, leaves or joins, a new *generation* begins (generation.h). Each call that the
// program makes to the engine (Hemiola's library) runs as an *attempt*, which is aborted if a new
// generation begins meanwhile (worker_slot.h). The effect on a loop depends on which of the API's
// two levels of access it uses:
//
// At the zero-copy level, for_each_block() and evaluate(), the program holds pointers to the
// engine's own rows of the parameter matrices (*tables*). The whole loop is therefore one long
// attempt. A new generation aborts it, and the scheduler reassigns all blocks that workers have not
// reported to it as done.
//
// At the copying level, blocks(), the loop's body works on copies of rows. It runs between attempts
// and cannot be aborted. So at the start of a generation the workers tell each other which blocks
// they are still working on or have not reported yet, and nobody does those a second time.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "hemiola/block.h"
#include "hemiola/runtime/worker/operations.h"

namespace hemiola::runtime {

// Given the hashes of all workers' copies of the model, returns the first worker whose hash differs
// from that of worker 0.
std::optional<WorkerId> first_unequal_worker(std::span<const double> hashes);

// Thread safety: the thread of the user's program makes all calls except begin_generation(), which
// is called by a second thread that the engine runs for this worker. The fields that both threads
// use need no lock, because the program changes them only within attempts, and no attempt runs
// during begin_generation().
class BlockLoops {
 public:
  // `declared` has the tables that the program has declared, `slot` runs its attempts, and
  // `position` has its current epoch and pass. `rows` copies rows in and out at the copying level,
  // and `replicas` has the program's own copies of the model, if the workers synchronise by
  // averaging them. `operations` records passes in the progress log, `files` writes checkpoints and
  // the run's summary, and `expiry` removes rows that have not been updated for the number of steps
  // that their table specifies.
  BlockLoops(const EngineConfig& config, const Declarations& declared, WorkerSlot& slot,
             ProgramPosition& position, RowCopies& rows, ProgramReplicas& replicas,
             Operations& operations, RunFiles& files, ExpirySchedule& expiry)
      : config_(config),
        declared_(declared),
        slot_(slot),
        position_(position),
        rows_(rows),
        replicas_(replicas),
        operations_(operations),
        files_(files),
        expiry_(expiry) {}

  // Every worker of the job calls it at the start of a generation, before the generation's first
  // attempt. This is where the workers tell each other which blocks they hold, that is, are working
  // on or have not reported yet. A WorkerGeneration is the worker's connection to the job during
  // one generation.
  void begin_generation(WorkerGeneration& generation);

  // The copying level. open_examples() begins a loop over `count` examples in blocks of `size`.
  // `purpose` is training or evaluation. next_examples() finishes the current block and returns the
  // example indices of the next one, or nullopt when the loop is over.
  void open_examples(size_t count, size_t size, Purpose purpose, const std::string& data);
  std::optional<Examples> next_examples();

  // The zero-copy level. If the plan divides `table` into groups of rows, of which each block uses
  // one, partition() returns the group of `block`. The program divides the data
  // of an evaluation into `evaluation.parts` parts, and evaluate() treats each of them as a block.
  void for_each_block(const BlockPlan& plan, const std::function<void(Block&)>& body);
  PartitionRows partition(const Block& block, TableId table);
  std::vector<Metric> evaluate(const Evaluation& evaluation);

  // Adds `value` to the loop's sum number `which`, for example to the loss, as Run::add() does.
  // After the loop, totals() has these sums over the blocks of all workers.
  void add(double value, size_t which);
  // Ends a training step of `examples` examples. 0 stands for all examples of the current block.
  void step(size_t examples);
  const Totals& totals() const { return totals_; }

 private:
  enum class Kind : uint8_t { copying, zero_copy, evaluation };

  struct CurrentBlock {
    // Its number and epoch. If the scheduler has already assigned this worker's next block, so that
    // its data can be prefetched, `work` names that block too.
    Work work;
    Instant began;
    // The worker's total time spent waiting for other workers or in stalls that fault injection has
    // added, up to the moment at which the block began.
    Duration blocked_before;
    bool timed = true;  // false if it began in an earlier generation, so its time is unknown
  };

  // Begins a loop of the program.
  void open(Kind kind, BlockPlan plan, Purpose purpose, const std::string& data = {});
  // Prepares this worker to ask the scheduler for the loop's blocks in this generation.
  void open_pass(WorkerGeneration& generation);
  // Returns plan_ with the fields that tell the scheduler how to assign blocks in this generation
  // (see BlockPlan), such as whether a block should go to the same node in every pass.
  std::shared_ptr<const BlockPlan> plan_for(WorkerGeneration& generation) const;
  // Restarts the pass if the run has resumed from a checkpoint in the middle of it, and the data
  // are now cut into different blocks.
  void discard_blocks_of_other_plan(WorkerGeneration& generation);
  // Gets the next block into current_block_. When all blocks are done, it ends the loop and
  // returns false.
  bool take_block(WorkerGeneration& generation);
  void finish_block(WorkerGeneration& generation, double examples);
  // Tries, together with all other workers, to record the pass as complete. Returns nothing if the
  // scheduler has held blocks back in order to pause for a checkpoint or to stop the job.
  std::optional<PassTotals> try_to_close(WorkerGeneration& generation);
  void end_loop(WorkerGeneration& generation, const PassTotals& totals);
  // Tells the other workers which blocks this one holds (see begin_generation()), and learns
  // theirs.
  void share_held_blocks(WorkerGeneration& generation);
  // Divides the half-done blocks of the log's current pass among the workers. All of them call it
  // before any pushes in the generation, and at least one is `in_loop`.
  void plan_repeats(WorkerGeneration& generation, bool in_loop);
  void prepare_stamps(WorkerGeneration& generation);
  void report_progress(WorkerGeneration& generation, size_t examples);  // to the progress display
  void evaluate_parts(WorkerGeneration& generation, const Evaluation& evaluation);
  const char* loop_name() const;  // such as "the end of blocks()"; error messages use it
  // Whether for_each_block() may omit the barriers before and after it. The program must then not
  // change the model there. The engine cannot see changes to a replica, which is an array in the
  // program's memory, so a program with a replica gets the barriers.
  bool can_omit_barriers() const { return declared_.replicas().empty(); }
  // Whether the rows carry *stamps*, which record the blocks that have updated them, so that the
  // updates of a repeated block are not applied twice (stamps.h).
  bool uses_stamps() const { return kind_ == Kind::copying && declared_.has_stamps(); }

  const EngineConfig& config_;
  const Declarations& declared_;
  WorkerSlot& slot_;
  ProgramPosition& position_;
  RowCopies& rows_;
  ProgramReplicas& replicas_;
  Operations& operations_;
  RunFiles& files_;
  ExpirySchedule& expiry_;

  // The current or last loop.
  Kind kind_ = Kind::copying;
  BlockPlan plan_;
  double plan_hash_ = 0;  // a double, because it is stored with each finished block's sums
  uint64_t plan_examples_ = 0;
  size_t example_count_ = 0, block_size_ = 0;  // the arguments of blocks()
  std::optional<CurrentBlock> current_block_;
  bool stepped_in_block_ = false;  // step() has been called in the current block
  std::vector<double> added_;      // the sums of add() in the current block
  FinishedBlocks finished_;        // finished here, but not yet acknowledged by the leader
  // Whether the loop counts as training: for_each_block() always does, and blocks() does if some
  // worker has changed the model in it.
  bool trains_ = false;
  Instant pass_opened_;  // the time of the last open_pass()
  Totals own_totals_;    // of this worker's blocks, for the progress display
  Totals totals_;

  // The number of examples that the job had processed, over all epochs, when the generation began.
  // It is used for the progress display.
  std::optional<double> examples_before_generation_;
};

}  // namespace hemiola::runtime
