// A worker's part in writing the files of a *run* (one execution of a training job): checkpoints,
// the model and the *summary*, which is the file summary.json with the run's results. All workers
// of the job make the same calls in the same order, while none of them trains.
//
// The job ends only when all nodes know that these files are on disk. So if the leader (the
// coordinating node) fails before that, the next leader writes them; and if a node fails after
// that, nobody touches them again.
//
// The job's *progress log* (operations.h) is the record, kept on all nodes, of the operations that
// all workers perform together. Each such operation is called a *pass*. A pass can be a single
// barrier or a whole loop over *blocks*, the parts of the data that are assigned to workers. A
// checkpoint can be written in the middle of such a loop. A *generation* is the time between two
// changes of the job's set of nodes, and a WorkerGeneration (generation.h) is a worker's connection
// to the job during that time.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "hemiola/block.h"
#include "hemiola/runtime/worker/generation.h"

namespace hemiola::runtime {

// The progress log has a list of numbers for each finished block, and these are positions in that
// list: the hash of the BlockPlan (the division of the data into blocks), the block's number of
// examples, and then the values, such as the loss, that the user's code has summed with Run::add()
// (hemiola/run.h).
inline constexpr size_t kPlanInBlock = 0, kExamplesInBlock = 1, kFirstSumInBlock = 2;

// The examples in the finished blocks of the log's current pass.
double examples_done_in(const ProgressLog& log);

// The program divides the work of evaluating the model into numbered parts, such as slices of the
// test data. Calls `evaluate_part` for each part that this worker evaluates, and then lets the
// cache evict the parameters that the calls have read, which were pinned in it. Under the
// synchronisation scheme "rotate", the parameters are split into partitions that move from node to
// node. If `evaluation` says which partition each part reads, the worker then gets only parts whose
// partition is on its node. All workers must call this function.
void for_each_local_part(WorkerGeneration& generation, const Evaluation& evaluation,
                         const std::function<void(uint32_t part)>& evaluate_part);

// Paces the attempts to write to a full disk, for at most `patience` from the first pause.
class DiskWait {
 public:
  explicit DiskWait(Duration patience) : patience_(patience) {}

  bool has_begun() const { return until_.has_value(); }
  // A job that was asked to stop does not wait.
  bool is_over(WorkerGeneration& generation) const;
  void pause(WorkerGeneration& generation, std::string_view why);

 private:
  const Duration patience_;
  std::optional<Instant> until_;
  Duration next_pause_ = seconds(1);
};

// Thread safety: belongs to the thread that runs the user's training code (the *program*) for one
// worker.
class RunFiles {
 public:
  // `config` has the job's settings, `declared` the program's description of its model, and
  // `position` has the number of this worker's next pass and its current epoch
  // (program_position.h).
  RunFiles(const EngineConfig& config, const Declarations& declared,
           const ProgramPosition& position)
      : config_(config), declared_(declared), position_(position) {}

  // Runs that must be reproducible bit by bit (the setting sync.strict) can resume only between
  // passes. For such runs, this copies into memory what a checkpoint would contain at the start of
  // a pass. Any checkpoint during that pass then writes this copy. No copy is made if the
  // parameters take more than a quarter of a node's memory.
  void take_snapshot(WorkerGeneration& generation);
  // These write a checkpoint if one is due. The setting checkpoint.every gives the interval.
  // `last` says that the epoch was the run's final one, after which a checkpoint is written whether
  // or not the interval has passed.
  void checkpoint_within_pass(WorkerGeneration& generation);
  void checkpoint_after_epoch(WorkerGeneration& generation, bool last);
  void checkpoint_between_steps(WorkerGeneration& generation);  // training steps (step_loops.h)
  // Writes a checkpoint, if one is due, after a pass of a program without epochs. `previous_end` is
  // the time at which the pass before it ended, in seconds since the job began. It is used to check
  // at most 16 times per interval, because each check needs all workers to communicate.
  void checkpoint_after_operation(WorkerGeneration& generation, double previous_end);
  // Returns when the checkpoint is on disk, or has failed.
  void checkpoint_now(WorkerGeneration& generation);

  // Saves the current model, with `epoch` in the names of its files. A disk error here does not end
  // the run. Nothing is saved if the previous pass was an evaluation and rows of parameters have
  // been lost with failed nodes since it began. In both cases it returns false in all workers.
  bool save_model(WorkerGeneration& generation, uint32_t epoch);

  // Writes the last checkpoint, the model and the summary. `how` says whether the run has stopped
  // early or done all its work. Throws Error in the workers in which writing has failed. A job that
  // has stopped for lack of memory (memory_limit.h) writes only the checkpoint, and throws.
  void conclude(WorkerGeneration& generation, Concluded how);
  // Whether conclude() writes a checkpoint for a program that has run to its end. It does not if
  // the last epoch has one and no other loop has followed, or if a resumed run had nothing left to
  // do.
  bool needs_last_checkpoint(const WorkerGeneration& generation) const;

  // Whether the program has declared that it never calls Run::save(), so that its model is saved
  // only at the end of the run.
  bool saves_only_at_end() const { return declared_.description().saves_only_at_end; }

  // Records the computing time per example of a block, for the summary.
  void record_block_cost(double ns_per_example);

  // The number of examples in the loop over blocks that the program is in; 0 in an evaluation and
  // outside of loops.
  uint64_t loop_examples = 0;
  // A program may loop over a given number of training steps with steps() (step_loops.h). This is
  // the fraction of the steps in its latest such loop that are done. It is 1 in a program without
  // such loops.
  double fraction_of_steps_done = 1;
  // Returns the program's serialised model and training state for a checkpoint. This function is
  // set only if the program keeps its model in its own memory instead of in Hemiola's tables of
  // parameters (step_loops.h).
  // Both functions throw Error if that model is not finite, and neither communicates.
  std::function<ProgramState()> program_state;
  std::function<void()> require_finite_program = [] {};

 private:
  // Whether this is a resumed run that has completed no operation beyond those in its checkpoint.
  bool has_only_replayed(const WorkerGeneration& generation) const;
  bool trains_in_unfinished_pass() const { return loop_examples > 0; }
  // Describes the state to save. `with_blocks` includes the finished blocks of the current pass.
  Checkpoints::Point checkpoint_point(WorkerGeneration& generation, bool with_blocks) const;
  void write_checkpoint(WorkerGeneration& generation, const Checkpoints::Point& point);
  void write_last_checkpoint(WorkerGeneration& generation);
  // Writes it again unless it is on disk. All workers get the same result.
  std::optional<Error> ensure_last_checkpoint(WorkerGeneration& generation);
  // Whether rows may have been lost since the last evaluation, or the model has a part of an epoch
  // that the run has not completed. All workers must call it.
  bool has_outdated_metrics(WorkerGeneration& generation) const;
  // Warns if a resumed run that saves no model leaves an earlier one in its folder.
  void warn_of_outdated_model(const WorkerGeneration& generation) const;
  void fail_if_short_of_memory(WorkerGeneration& generation);
  // Whether take_snapshot() has kept a copy for the current pass.
  bool uses_snapshot(const WorkerGeneration& generation) const;
  // For the summary, describes the training that was done after the last complete epoch. `saves`
  // says that the current model is going to be saved.
  PartialEpoch describe_partial_epoch(WorkerGeneration& generation, bool saves) const;
  // Saves the model, and returns this node's error if there is one.
  std::optional<Error> try_to_save(WorkerGeneration& generation, uint32_t epoch) const;
  // Runs `attempt` on all workers, and repeats it unless it has succeeded on all. If a disk is
  // full, it retries for up to the time in the setting cluster.patience_s. After any other error it
  // retries once. When it gives up, it throws the worker's own error, or returns false if only
  // others had one.
  bool retry_on_all_workers(WorkerGeneration& generation,
                            const std::function<std::optional<Error>()>& attempt) const;
  void publish_summary(WorkerGeneration& generation, Concluded how) const;
  double median_block_cost();

  const EngineConfig& config_;
  const Declarations& declared_;
  const ProgramPosition& position_;
  std::vector<double> block_costs_;        // the last 65,536 values given to record_block_cost()
  size_t blocks_timed_ = 0;                // the number of calls of record_block_cost()
  bool warned_of_snapshot_ = false;        // take_snapshot() has warned that it lacks memory
  bool warned_of_no_checkpoints_ = false;  // checkpoint_now() has warned that they are turned off
};

}  // namespace hemiola::runtime
