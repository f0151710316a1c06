// Makes collective operations survive changes of the membership.
//
// An operation ends by closing one pass of the progress log, which is atomic: after a failure the
// pass is either closed on all nodes or on none. A worker whose attempt was aborted therefore looks
// into the next generation's log. If the pass is there, it takes the recorded result; if not, all
// workers repeat the operation. A new process catches up in the same way.
//
// The result of each pass starts with a hash of the operation's name, by which workers notice that
// they are not running the same program.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/runtime/generation.h"
#include "hemiola/runtime/row_copies.h"
#include "hemiola/runtime/run_files.h"
#include "hemiola/runtime/worker_slot.h"

namespace hemiola::runtime {

// Thread safety: belongs to the program's side of one worker.
class Operations {
 public:
  Operations(uint32_t worker, WorkerSlot& slot, ProgramPosition& position, RowCopies& rows,
             RunFiles& files)
      : worker_(worker), slot_(slot), position_(position), rows_(rows), files_(files) {}

  // A whole operation: synchronises the tables, runs `work` on all workers, and returns the sums of
  // `values`. `arguments` must be equal in all workers. may_stop: if the job was asked to stop, it
  // ends after this operation, and a checkpoint that is due is written there.
  struct Call {
    std::string name;
    std::string arguments = {};
    std::vector<double> values = {};
    WorkerSlot::Attempt work = {};
    bool may_stop = true;
  };
  std::vector<double> run(const Call& call);

  // The parts of an operation, for those that have blocks. The totals that they return are without
  // the hash of the name, and the position has moved past the pass.

  // The result of the operation if the job has completed it already.
  std::optional<PassTotals> recorded(WorkerGeneration& generation, std::string_view name);
  // Meets all workers, and makes every push so far visible and safe. Returns whether there was any.
  bool synchronise(WorkerGeneration& generation, const std::string& call);
  // Nothing: the pass stays open, as in WorkerGeneration::close_pass().
  std::optional<PassTotals> close(WorkerGeneration& generation, std::string_view name,
                                  std::vector<double> values, std::vector<BlockDone> done = {});
  // Closes the current pass as one that recorded() skips, so that its finished blocks do not count.
  // REQUIRES: it had finished blocks when the generation began.
  void discard_pass(WorkerGeneration& generation);

  // Writes the results of the run and waits for the end of the job. It always throws JobEnded.
  [[noreturn]] void conclude(WorkerGeneration& generation, Concluded how);
  // Calls conclude() if the job was asked to stop.
  void heed_stop(WorkerGeneration& generation);

  // Throws Error if the program is inside a loop over blocks.
  void require_outside_blocks(std::string_view name) const;
  // For what may follow an operation of the zero-copy level without a barrier; adds one otherwise.
  void require_quiet_tables(const std::string& name);

  bool inside_blocks = false;

 private:
  PassTotals advance(PassTotals totals);
  void require_same_call(const std::vector<double>& sums, std::string_view call) const;

  const uint32_t worker_;
  WorkerSlot& slot_;
  ProgramPosition& position_;
  RowCopies& rows_;
  RunFiles& files_;
};

}  // namespace hemiola::runtime
