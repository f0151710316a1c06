// Replicas that the scheme does not borrow, and that are mirrored in tables instead. The program's
// changes are pushed, and the replica is later *refreshed* with the table's values.
#pragma once

#include <span>
#include <vector>

#include "hemiola/runtime/rows/replica_mean.h"
#include "hemiola/runtime/rows/row_access.h"

namespace hemiola::runtime {

// Thread safety: only end_generation() is called on the engine's side.
class MirroredReplicas {
 public:
  MirroredReplicas(const EngineConfig& config, const Declarations& declared, RowAccess& access)
      : config_(config), declared_(declared), access_(access) {}

  void add(TableId table, const AveragedValues& memory);
  // Whether changes reach the other workers as soon as they are pushed.
  bool are_shared() const {
    return !replicas_.empty() && !declared_.is_alone() && !config_.sync.averages();
  }

  // Pushes what the program has changed before its first call.
  void start(WorkerGeneration& generation);
  void load(WorkerGeneration& generation);  // overwrites any changes
  void push_step(WorkerGeneration& generation);
  // Collective. After the next barrier, shared tables have the mean of the workers' values.
  void push_together(WorkerGeneration& generation);
  // The workers go on, so the next push_together() does not repeat the last one. If that was
  // aborted, changes since the last step stay incomplete.
  void end_mean() { mean_ = {}; }
  void refresh(WorkerGeneration& generation);
  void end_generation();

 private:
  struct Replica {
    TableId table;
    AveragedValues memory;
    std::span<float> values = memory.values;
    // The last values, which only push_together() pushes, weighted by the worker's steps. Changes
    // that were computed from stale values could make a variance negative.
    size_t statistics = 0;
    std::vector<Key> keys = {};
    std::vector<float> base = {};  // the values of the last refresh, unless `refreshed_from`
    // The worker's own rows of an averaged table, which a push simply overwrites.
    Parameters* refreshed_from = nullptr;
    // Holds the program's statistics from the push of a step until its refresh.
    std::vector<float> own_statistics = {};
    bool is_pushed = false;  // and not refreshed since
    bool was_ever_refreshed = false;
  };

  // Before the values are read, unless they have been pushed or prepared for that.
  void copy_from_models();
  static void set_statistics_aside(Replica& replica);
  static bool differs_from_base(const Replica& replica);
  bool has_changed_replicas() const;
  void push_changes(WorkerGeneration& generation);
  void push_replica(WorkerGeneration& generation, Replica& replica);
  // Sets the base to the table's values. Without `keeps_values`, the trained values move along.
  void rebase(WorkerGeneration& generation, Replica& replica, bool keeps_values);
  void push_share(WorkerGeneration& generation, Replica& replica, double of_trained_values,
                  double of_statistics);

  const EngineConfig& config_;
  const Declarations& declared_;
  RowAccess& access_;
  std::vector<Replica> replicas_;
  ReplicaMean mean_;
  uint64_t steps_since_average_ = 0;
};

}  // namespace hemiola::runtime
