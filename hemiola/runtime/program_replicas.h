// Lends a worker's *replicas*, which are its own copies of the model, to the averaging scheme. They
// are arrays of the user's program: those declared with Run::replica(), or the parameters of a
// model that takes local steps (local_steps.h).
//
// The scheme works directly on the program's arrays, so that a dense model needs no second copy.
// It may touch them only while the program waits in one of three calls:
//
//   step()            the scheme may exchange values with other workers
//   end_exchanges()   before a collective operation: waits until nothing is in flight
//   average()         in a collective operation: replaces the replicas by their exact mean
//
// When a node fails, leaves or joins, a new *generation* begins (generation.h) while the program
// may be computing. The new scheme cannot read the arrays then, so it is suspended until the next
// average(), which also gives the model to workers that have joined. With Run::replica(),
// resume_exchanges() calls average() at the first opportunity. What a node has learnt since its
// last exchange is lost if it fails or leaves.
//
// For checkpoints and saved models, each replica of Run::replica() also has a table on the
// parameter server. Every node copies the mean into those of its rows that the node owns.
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

  // Called at the program's first call that involves other nodes.
  void start(WorkerGeneration& generation);

  // The following functions do nothing unless are_in_use().

  // For Run::replica(): if the scheme is suspended, waits for all workers and calls average().
  // Returns whether it has done so.
  bool resume_exchanges(WorkerGeneration& generation);
  void step(WorkerGeneration& generation, uint64_t examples);
  // All workers call these two, in this order. average() returns whether any worker's replicas have
  // changed since its last call.
  void end_exchanges(WorkerGeneration& generation);
  bool average(WorkerGeneration& generation);
  // Collective: averages the replicas, and copies them into their tables.
  void prepare_saving(WorkerGeneration& generation);

  // A process that joins or resumes runs the program from its start, but already has the job's
  // current model. This reverts what that replay has written to the replicas, because it would
  // otherwise be applied twice.
  void undo_replayed_changes();

 private:
  // Hands `call` to the scheme, which may change the replicas until it is done. Returns how long
  // that took.
  Duration lend(WorkerGeneration& generation, AverageCall& call);
  // Keeps the values for undo_replayed_changes(), until the program has reached that operation.
  void remember_until(uint32_t pass);
  uint64_t hash() const;
  void copy_to_table(const DeclaredReplica& replica, const TableSet& tables) const;

  const Declarations& declared_;
  ProgramPosition& position_;
  bool has_model_ = true;  // false in a process that has joined, until its first mean
  uint64_t hash_after_mean_ = 0;
  bool has_changed_ = false;                       // since then, as far as step() has seen
  std::vector<std::vector<float>> before_replay_;  // by replica; empty unless it is catching up
  uint32_t replay_ends_at_ = 0;                    // the pass at which it will have caught up
};

}  // namespace hemiola::runtime
