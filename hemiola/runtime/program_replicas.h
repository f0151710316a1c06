// One worker's side of the replicas that an averaging scheme borrows from the user's program: those
// of Run::replica(), and the averaged values of a model that takes local steps (local_steps.h).
//
// The scheme works directly on the program's arrays, so that a dense model needs no second copy.
// It may touch them only while the program waits in one of three calls:
//
//   step()            the scheme may exchange values with other workers
//   end_exchanges()   before a collective operation: waits until nothing is in flight
//   average()         in a collective operation: replaces the replicas by their exact mean
//
// When a node fails, leaves or joins, a new *generation* begins (generation.h) while the program
// may be computing. The scheme is therefore suspended until the next average(), which also gives
// the model to workers that have joined. A program with Run::replica() calls that as soon as it
// can; see resume_exchanges(). What a node has learnt since its last exchange is lost if it fails
// or leaves.
//
// For checkpoints and saved models, each replica of Run::replica() has a table, into which every
// node copies its part of the mean.
#pragma once

#include <cstdint>
#include <vector>

#include "hemiola/average/replicas/calls.h"
#include "hemiola/runtime/generation.h"

namespace hemiola::runtime {

// Thread safety: belongs to the thread that runs one worker's program (worker_slot.h).
class ProgramReplicas {
 public:
  ProgramReplicas(const Declarations& declared, ProgramPosition& position)
      : declared_(declared), position_(position) {}

  // Whether replicas are averaged at this point of the program. During exact steps they are not.
  bool are_in_use() const {
    return declared_.borrows_replicas() &&
           (!declared_.exact_steps() || position_.counters.steps_are_local);
  }

  // Called when the program first needs the job.
  void start(WorkerGeneration& generation);

  // The following functions do nothing unless are_in_use().

  // For Run::replica(): if the scheme is suspended, waits for all workers and calls average().
  void resume_exchanges(WorkerGeneration& generation);
  void step(WorkerGeneration& generation, uint64_t examples);
  // These two are collective. average() must follow end_exchanges() and a sum over all workers. It
  // returns whether any worker's replicas have changed since the last call.
  void end_exchanges(WorkerGeneration& generation);
  bool average(WorkerGeneration& generation);
  // Collective: averages the replicas, and copies them into their tables.
  void prepare_saving(WorkerGeneration& generation);

  // A process that is catching up with the job replays the program with the job's current model.
  // This undoes what the program has changed in it meanwhile, because the model includes that.
  void undo_replayed_changes();

 private:
  // Posts a call during which the scheme may change the replicas. Returns how long it took.
  Duration lend(WorkerGeneration& generation, AverageCall& call);
  void remember_for_replay(WorkerGeneration& generation);
  uint64_t hash() const;
  void copy_to_table(const DeclaredReplica& replica, const TableSet& tables) const;

  const Declarations& declared_;
  ProgramPosition& position_;
  bool has_model_ = true;  // false in a process that has joined, until its first mean
  uint64_t hash_after_mean_ = 0;
  std::vector<std::vector<float>> before_replay_;  // by replica; empty unless it is catching up
  uint32_t replay_ends_at_ = 0;                    // the pass at which it will have caught up
};

}  // namespace hemiola::runtime
