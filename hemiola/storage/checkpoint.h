// Writes consistent checkpoints in bounded memory, at points where no worker trains:
//
//   1. The nodes agree on the checkpoint's number, and node 0 creates its folder.
//   2. Each node copies its state into buffers, and training continues. If the state exceeds the
//      buffers, this waits for the disk. The tables of exact steps are frozen instead of copied.
//   3. In the background, each node syncs its *part*: its shards, and then a partial manifest.
//   4. When node 0 has found all partial manifests, it writes the full manifest, which completes
//      the checkpoint. Only then does it remove older checkpoints.
//
// Every node must see the folder or upload to it (FileStore::is_remote). Otherwise, or if a disk
// fails, the checkpoint is lost with a warning, and training continues.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "hemiola/average/replicas/replica.h"
#include "hemiola/cluster/work/progress_log.h"
#include "hemiola/core/state_machine.h"
#include "hemiola/core/worker_port.h"
#include "hemiola/events/summary.h"
#include "hemiola/storage/background.h"
#include "hemiola/storage/checkpoint_options.h"
#include "hemiola/storage/program_state.h"
#include "hemiola/storage/shard.h"
#include "hemiola/table/table_set.h"
#include "hemiola/unstable/io/file_store.h"
#include "hemiola/unstable/storage/manifest.h"

namespace hemiola {

// A node's workers share one instance. The first copies the state; the others only join the sums.
class Checkpoints {
 public:
  using Log = std::function<void(Level, const std::string&)>;
  // Node 0 calls this with the folder of each checkpoint that is complete. Except in a simulation,
  // the call comes from the background thread.
  using OnSaved = std::function<void(const std::string& folder)>;

  // `base_manifest` has the fields that all checkpoints share. The row names in `data` must outlive
  // this object. `elapsed` is the training time in seconds before the run was resumed.
  Checkpoints(CheckpointOptions options, Manifest base_manifest, JobData data, double elapsed,
              Log log, const FileStore& store = disk(), OnSaved on_saved = {});
  // Waits for the checkpoint that is being written.
  ~Checkpoints();

  // The content of each shard of this node. Empty for all workers but the node's first.
  using Contents = std::vector<ShardContent>;

  // The state of the run at the moment of a checkpoint.
  struct Point {
    // The first worker of a node calls it.
    std::function<ProgressLog()> log;
    uint32_t epoch = 0;   // how many epochs are finished
    double elapsed = 0;   // seconds since the run began, including those before it was resumed
    bool last = false;    // whether this is the run's final checkpoint
    bool forced = false;  // it is written even if none is due
    bool is_of_leader_alone = false;  // no other node takes part, and none has a part
    const TableSet& tables;
    ReplicaSet* replicas = nullptr;  // null unless the job averages replicas
    uint64_t examples = 0;           // the number of examples in a pass over the data
    // If set, all workers call it before the copy, for example to average the replicas. It may
    // throw.
    std::function<void()> prepare_model;
    std::function<std::vector<EpochRecord>()> epochs;
    // It is saved so that a resumed run still reports the rows whose updates were lost.
    RowsRecovered recovered{};
    const Contents* snapshot = nullptr;  // if set, it is written instead of the current state
    // If set, the first worker of node 0 calls it when a checkpoint is taken. The byte ranges must
    // stay valid until take_if_due() returns.
    std::function<ProgramState()> program_state;
    // If set, it returns this node's shards in place of `tables`.
    std::function<Contents()> shards;
  };
  using Sum = WorkerSum;
  // This is a collective. REQUIRES: no worker trains, all updates have been applied to the tables,
  // and no averaging is in progress.
  void take_if_due(const Point& point, WorkerPort& port, const Sum& sum);
  // A collective that copies the state for Point::snapshot, so that a strict run can resume from
  // the start of an interrupted epoch. Returns nothing if partitions stay in transit.
  std::optional<Contents> make_snapshot(const Point& point, WorkerPort& port, const Sum& sum);
  // A collective. Returns true on all workers if writing has failed because a disk was full.
  bool wait_until_written(const Place& place, WorkerPort& port, const Sum& sum);
  // On node 0: whether workers that have trained for `seconds` without a break should pause for a
  // checkpoint.
  bool is_overdue(double elapsed, double seconds) const {
    const double every = options_.every.seconds;
    return every > 0 && elapsed - last_elapsed_ >= every && seconds >= every / 4;
  }

  // Makes node 0 use the short timeout for the current parts, since a failed node's never arrives.
  void on_membership_change(bool all_stay) {
    if (!all_stay || !others_may_write_) short_timeout_ = true;
  }
  // Waits for the checkpoint being written when the run ends, with the short timeout unless `ok`.
  void finish(bool ok);

  // The checkpoints that this node began to write, in order. Some may have failed or been deleted.
  // REQUIRES: no worker is in take_if_due().
  const std::vector<uint32_t>& begun() const { return begun_; }
  const std::string& folder() const { return options_.folder; }
  const Manifest& base_manifest() const { return base_manifest_; }

  // This node's statistics. Call it after finish().
  CheckpointTotals totals() const;

 private:
  struct Writing {
    Manifest manifest;  // with the shards of this node, once they are written
    std::string path;
    std::vector<std::shared_ptr<ShardFile>> files;   // one per table, or one for all replicas
    std::optional<ProgramStateFiles> program_files;  // only with Point::program_state
    uint32_t node = 0;
    bool last = false;
  };

  bool due(const Point& point, WorkerPort& port, const Sum& sum) const;
  struct Next {
    uint32_t sequence = 0;  // the checkpoint's number; 0 if the previous one is still being written
    bool has_folder = false;  // node 0 has created it
  };
  // Step 1 above. `acts_for_node` is true in the node's first worker.
  Next agree(const Point& point, bool acts_for_node, const Sum& sum);
  std::string path_of(uint32_t sequence) const;
  bool make_folder(const std::string& path) const;
  // `by_transfer` means that some nodes upload their files instead of seeing the folder.
  enum class Visibility : uint8_t { not_by_all, by_all, by_transfer };
  Visibility check_visibility(const Point& point, uint32_t sequence, bool acts_for_node,
                              const Sum& sum);
  // Step 2. Returns false if rotating partitions are still in transit after about a minute.
  bool copy(const Point& point, uint32_t sequence, WorkerPort& port, const Sum& sum);
  // A collective that returns what this node has to write, or nothing if rows stay in transit.
  std::optional<Contents> content(const Point& point, WorkerPort& port, const Sum& sum);
  // Hands the bytes of this node's shards to the background thread.
  std::shared_ptr<Writing> begin_writing(const Point& point, uint32_t sequence,
                                         const Contents& contents);
  // Step 3, after the shards' bytes have been written. On node 0 it goes on to step 4.
  void end_of_writing(Writing& writing);
  // A collective that does steps 3 and 4 in a simulation. `writing` is null for all workers but the
  // node's first.
  void write_in_no_virtual_time(Writing* writing, const Sum& sum);
  // Step 4.
  void publish(Writing& writing);
  Manifest wait_for_part(const Writing& writing, uint32_t node) const;

  const CheckpointOptions options_;
  const Manifest base_manifest_;
  const JobData data_;
  const Log log_;
  const FileStore& store_;
  const OnSaved on_saved_;
  // Only the first worker of the node writes these.
  std::vector<uint32_t> begun_;
  std::atomic<double> last_elapsed_;  // Point::elapsed of the last checkpoint
  // The statistics, except for the three counters below, which the background thread updates.
  CheckpointTotals totals_;
  std::atomic<uint64_t> written_{0}, failed_{0}, bytes_{0};
  std::atomic<bool> part_failed_{false};    // this node's part has failed since the last agree()
  std::atomic<bool> short_timeout_{false};  // see on_membership_change()
  // Shards that are written during training take any time, so the timeout waits for their end.
  std::atomic<bool> others_may_write_{false};
  std::atomic<bool> parts_lost_{false};  // missing parts will never arrive
  // Whether the latest checkpoint failed because the disk was full, and whether the run's final one
  // is complete.
  std::atomic<bool> was_full_{false}, has_last_{false};
  bool warned_of_unshared_folder_ = false;
  Background background_;
};

}  // namespace hemiola
