// Gives the *averaging scheme*, such as local SGD or gossip, temporary access to a worker's
// *replicas*, which are its own copies of the model's parameters. Here the replicas are arrays of
// the user's training code (the *program*), so the scheme is said to *borrow* them. The program
// either declares them with Run::replica(), where Run is its interface to Hemiola, or they are the
// parameters of a model that takes *local steps* (local_steps.h). In local steps each node updates
// its own model, whereas in *exact steps* all nodes apply the same summed gradient.
//
// The scheme works directly on the program's arrays, so that a large model needs no second copy. It
// may touch them only while the program waits in one of three calls:
//
//   step()            the scheme may exchange values with other workers
//   end_exchanges()   before a collective operation: waits until no message is in flight
//   average()         in a collective operation: replaces the replicas by their exact mean
//
// A *generation* is a period in which the set of nodes stays the same (generation.h). When a node
// fails, leaves or joins, a new one begins while the program may be computing. The scheme is
// created anew for each generation. It cannot read the arrays then, so it is suspended until the
// next average(), which also gives the model to workers that have joined. With Run::replica(),
// resume_exchanges() calls average() at the next training step or collective operation. What a node
// has learnt since its last exchange is lost if it fails or leaves.
//
// For checkpoints and saved models, each replica of Run::replica() also has a *table*, a matrix
// whose rows are divided among the nodes as in a parameter server. Every node copies the averaged
// replica into the rows that it owns.
#pragma once

#include <cstdint>
#include <vector>

#include "hemiola/average/replicas/calls.h"
#include "hemiola/runtime/worker/generation.h"

namespace hemiola::runtime {

// Thread safety: belongs to the thread that runs one worker's program (worker_slot.h).
class ProgramReplicas {
 public:
  // `declared` has the replicas and tables that the program has declared, and `position` counts
  // its steps and collective operations. The `generation` that the methods take is the worker's
  // connection to the job during the current generation.
  ProgramReplicas(const Declarations& declared, ProgramPosition& position)
      : declared_(declared), position_(position) {}

  // Whether replicas are averaged at this point of the program. During exact steps they are not.
  bool are_in_use() const {
    return declared_.borrows_replicas() &&
           (!declared_.exact_steps() || position_.counters.steps_are_local);
  }

  // Called at the program's first call that involves other nodes. For Run::replica(), it starts the
  // scheme and, if this process has joined a running job, obtains the model from the others.
  void start(WorkerGeneration& generation);

  // The following functions do nothing unless are_in_use().

  // For Run::replica(): if the scheme is suspended, waits for all workers and calls average().
  // Returns whether it has done so.
  bool resume_exchanges(WorkerGeneration& generation);
  // Tells the scheme that the worker has finished a training step on this number of examples.
  void step(WorkerGeneration& generation, uint64_t examples);
  // All workers call these two, in this order. average() returns whether any worker's replicas have
  // changed since the previous average().
  void end_exchanges(WorkerGeneration& generation);
  bool average(WorkerGeneration& generation);
  // Collective: averages the replicas, and copies them into their tables.
  void prepare_saving(WorkerGeneration& generation);

  // A process that joins a running job or resumes from a checkpoint runs the program from its
  // start, but already has the job's current model. Until it has *caught up* with the job, it
  // *replays* the program: it repeats code whose effects that model already includes. This function
  // reverts what the replay has written to the replicas, because those changes would otherwise be
  // applied twice.
  void undo_replayed_changes();

 private:
  // Makes the blocking request `call` to the scheme, which may change the replicas until the
  // request is complete. Returns how long that took.
  Duration call_scheme(WorkerGeneration& generation, AverageCall& call);
  // Keeps the values for undo_replayed_changes(), until the program has reached the collective
  // operation with the number `pass`. Collective operations are numbered in the order in which the
  // program calls them.
  void keep_values_until(uint32_t pass);
  uint64_t hash() const;  // of the values of all replicas
  void copy_to_table(const DeclaredReplica& replica, const TableSet& tables) const;

  const Declarations& declared_;
  ProgramPosition& position_;
  bool has_model_ = true;         // false in a process that has joined, until its first average()
  uint64_t hash_after_mean_ = 0;  // hash() after the last average()
  bool has_changed_ = false;      // whether step() has seen the replicas change since then
  // The values of each replica before the replay. Empty unless this process is catching up.
  std::vector<std::vector<float>> before_replay_;
  // The number of the collective operation at which this process will have caught up.
  uint32_t replay_ends_at_ = 0;
};

}  // namespace hemiola::runtime
