// Hands the program's arrays to an averaging scheme, which touches them only during these calls.
// The exception is the array of a model that is kept elsewhere (average/replicas/model_link.h).
//
// A generation may begin while the program computes, so its scheme is suspended until the next
// average(), which also gives the model to workers that have joined. For checkpoints and saved
// models, each array of Run::replica() has a table.
#pragma once

#include <cstdint>

#include "hemiola/average/replicas/model_link.h"
#include "hemiola/runtime/position/variables.h"
#include "hemiola/runtime/rows/row_access.h"

namespace hemiola::runtime {

class BorrowedReplicas {
 public:
  BorrowedReplicas(const Declarations& declared, RowAccess& access, Variables& variables)
      : declared_(declared), access_(access) {
    variables.add_counters("local steps", steps_are_local_);
  }

  bool are_in_use() const {
    return declared_.borrows_replicas() && (!declared_.exact_steps() || steps_are_local_);
  }
  // REQUIRES: the array is not lent, as after a collective operation.
  bool differ_from_mean() const { return hash() != hash_after_mean_; }
  bool is_lent() const { return link_.is_lent(); }
  void take_back(WorkerGeneration& generation) { link_.take_back(port_of(generation)); }
  void switch_to_local_steps() { steps_are_local_ = true; }
  // REQUIRES: the arrays have the initial values or the checkpoint's, unless this process joins.
  void start(WorkerGeneration& generation);

  // That of the outer optimizer, which a new node gets with the state. Empty while the scheme runs.
  static std::span<const std::byte> momentum(const WorkerGeneration& generation);
  static void adopt_momentum(WorkerGeneration& generation, std::span<const std::byte> bytes);

  // The following do nothing unless are_in_use().

  // For Run::replica(): calls average() if the scheme is suspended, and returns whether it was.
  bool resume_exchanges(WorkerGeneration& generation);
  // Returns false, and does not count the step, if it needs the model and `may_copy` is false.
  bool step(WorkerGeneration& generation, uint64_t examples, bool may_copy = true);
  // Collective, in this order. average() returns whether any replica has changed since the last
  // one.
  void end_exchanges(WorkerGeneration& generation);
  bool average(WorkerGeneration& generation);
  // Collective: averages the replicas, and copies them into their tables.
  void prepare_saving(WorkerGeneration& generation);

 private:
  // The function adds the time of its calls to `waited`, if that is given.
  static ModelLink::Port port_of(WorkerGeneration& generation, Duration* waited = nullptr);
  uint64_t hash() const;  // it also brings the arrays up to date
  void copy_to_table(const DeclaredReplica& replica, const TableSet& tables) const;

  const Declarations& declared_;
  RowAccess& access_;
  ModelLink link_;
  uint8_t steps_are_local_ = false;
  bool has_model_ = true;  // false in a process that has joined, until its first average()
  uint64_t hash_after_mean_ = 0;
  bool has_changed_ = false;  // step() has seen another hash since then
};

}  // namespace hemiola::runtime
