// Writes consistent checkpoints of a distributed training run, in bounded memory. The model is
// either in *tables*, matrices of parameters whose rows are spread over the nodes, or in
// *replicas*, the workers' own copies of it. A checkpoint consists of *shards*, which are files
// with one node's share of the state, and a *manifest* that lists them. A node's *part* consists of
// its shards and a partial manifest that lists only them. Training pauses while the state is copied
// into a pool of buffers. If a node's state is larger than the pool, the pause lasts until enough
// has been written to disk for the rest to fit.
//
// A checkpoint is taken at a point where no worker trains, usually between epochs:
//
//   1. The nodes agree on the checkpoint's number, and node 0 creates its folder.
//   2. Each node copies its state into buffers, and training continues.
//   3. In the background, each node writes and syncs its shards and then a partial manifest.
//   4. When node 0 has found all partial manifests, it writes the full manifest, which completes
//      the checkpoint. Only then does it remove older checkpoints.
//
// Every node must either see the folder in its file system, or upload its files to it over the
// network (FileStore::is_remote). Otherwise no checkpoints are written and a warning is logged. A
// disk failure loses that one checkpoint and logs a warning, but training continues.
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
#include "hemiola/cluster/progress_log.h"
#include "hemiola/core/state_machine.h"
#include "hemiola/core/worker_port.h"
#include "hemiola/io/file_store.h"
#include "hemiola/report/summary.h"
#include "hemiola/storage/background.h"
#include "hemiola/storage/checkpoint_options.h"
#include "hemiola/storage/manifest.h"
#include "hemiola/storage/program_state.h"
#include "hemiola/storage/shard.h"
#include "hemiola/table/table_set.h"

namespace hemiola {

// Each node has one instance for the whole run, which its workers share. The node's first worker
// copies the node's state; the others only take part in the all-reduce sums (`Sum`) that
// synchronise the steps above. A `port` is a worker's interface to its node.
class Checkpoints {
 public:
  using Log = std::function<void(Level, const std::string&)>;
  // Node 0 calls this with the folder of each checkpoint that is complete. Except in a simulation,
  // the call comes from the background thread.
  using OnSaved = std::function<void(const std::string& folder)>;

  // `base_manifest` holds the fields of the manifest that are the same in all checkpoints of the
  // run. `data` describes the tables and the training data. It does not own the names of the
  // tables' rows, so they must outlive this object. `store` is the file system to write to.
  // `elapsed` is the training time in seconds before the run was resumed.
  Checkpoints(CheckpointOptions options, Manifest base_manifest, JobData data, double elapsed,
              Log log, const FileStore& store = disk(), OnSaved on_saved = {});
  // Waits for the checkpoint that is being written.
  ~Checkpoints();

  // The content of each shard of this node. Empty for all workers but the node's first.
  using Contents = std::vector<ShardContent>;

  // The state of the run at the moment of a checkpoint.
  struct Point {
    // Returns the run's progress, including which blocks (units of work) of the current pass over
    // the data are finished. The first worker of a node calls it.
    std::function<ProgressLog()> log;
    uint32_t epoch = 0;   // how many epochs are finished
    double elapsed = 0;   // seconds since the run began, including those before it was resumed
    bool last = false;    // whether this is the run's final checkpoint
    bool forced = false;  // it is written even if none is due
    const TableSet& tables;
    ReplicaSet* replicas = nullptr;  // whole copies of the model, if the job averages them
    uint64_t examples = 0;           // the number of examples in a pass over the data
    // If it is set, all workers call it before the state is copied. It prepares the model for
    // saving, for example by averaging the replicas, and may throw if the model is not finite.
    std::function<void()> prepare_model;
    std::function<std::vector<EpochRecord>()> epochs;  // returns each epoch's times and metrics
    // How many rows of failed nodes have been restored from copies on other nodes or from a
    // checkpoint, or reset to initial values. It is saved so that a resumed run still reports the
    // rows whose updates were lost.
    RowsRecovered recovered{};
    const Contents* snapshot = nullptr;  // if set, it is written instead of the current state
    // Returns the state of the user's training code. If it is set, the first worker of node 0 calls
    // it, but only if take_if_due() takes a checkpoint. The byte ranges that it returns must stay
    // valid until take_if_due() returns.
    std::function<ProgramState()> program_state;
  };
  // A function that adds up a vector of doubles over all workers of the job.
  using Sum = WorkerSum;
  // Takes a checkpoint if one is due according to the configured interval. This is a collective:
  // every worker of the job must call it at the same points. REQUIRES: no worker trains, all
  // updates have been applied to the tables, and no averaging of replicas is in progress.
  void take_if_due(const Point& point, WorkerPort& port, const Sum& sum);
  // A collective like take_if_due(), which copies the state into memory for later use as
  // Point::snapshot. A bitwise reproducible run calls it at the start of each epoch, so that a
  // checkpoint taken during the epoch lets a resumed run repeat the whole epoch. Returns nothing if
  // rows kept moving between nodes, so that they could not be copied.
  std::optional<Contents> make_snapshot(const Point& point, WorkerPort& port, const Sum& sum);
  // A collective that waits for the checkpoint being written. Returns true on all workers if
  // writing has failed because a disk was full. `place` gives this node's rank and its number of
  // workers.
  bool wait_until_written(const Place& place, WorkerPort& port, const Sum& sum);
  // On node 0: whether workers that have trained for `seconds` without interruption should pause
  // for a checkpoint. `elapsed` is as in Point. The answer is false if the interval between
  // checkpoints is given in epochs, and while `seconds` is less than a quarter of the interval.
  bool is_overdue(double elapsed, double seconds) const {
    const double every = options_.every.seconds;
    return every > 0 && elapsed - last_elapsed_ >= every && seconds >= every / 4;
  }

  // Call this when the set of nodes changes. For the checkpoint that is being written, node 0 then
  // waits at most CheckpointOptions::short_part_timeout_seconds for each other node's part, because
  // the part of a failed node never arrives.
  void on_membership_change() { short_timeout_ = true; }
  // Call this when the run has ended, successfully or not. Waits for the checkpoint being written.
  // Unless `ok`, node 0 uses the same short timeout as after on_membership_change().
  void finish(bool ok);

  // Numbers of the checkpoints that this node began to write, in order. Some may have failed or
  // been deleted.
  // REQUIRES: no worker is in take_if_due(), which changes the list.
  const std::vector<uint32_t>& begun() const { return begun_; }
  const std::string& folder() const { return options_.folder; }
  const Manifest& base_manifest() const { return base_manifest_; }

  // This node's statistics. Call it after finish().
  CheckpointTotals totals() const;

 private:
  // A checkpoint that is being written.
  struct Writing {
    Manifest manifest;  // with the shards of this node, once they are written
    std::string path;
    std::vector<std::shared_ptr<ShardFile>> files;   // one per table, or one for all replicas
    std::shared_ptr<ProgramStateFile> program_file;  // null without Point::program_state
    uint32_t node = 0;
    bool last = false;  // Point::last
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
  // Whether all nodes can see the checkpoint's folder. `by_transfer` means that some of them upload
  // their files instead.
  enum class Visibility : uint8_t { not_by_all, by_all, by_transfer };
  Visibility check_visibility(const Point& point, uint32_t sequence, bool acts_for_node,
                              const Sum& sum);
  // Step 2. Returns false if no consistent snapshot was found, because rows were still in transit
  // between nodes after about a minute. That can happen under the synchronisation scheme "rotate",
  // which moves rows to the node that needs them next.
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
  std::vector<uint32_t> begun_;       // in order
  std::atomic<double> last_elapsed_;  // Point::elapsed of the last checkpoint
  // The statistics, except for the three counters below, which the background thread updates.
  CheckpointTotals totals_;
  std::atomic<uint64_t> written_{0}, failed_{0}, bytes_{0};
  std::atomic<bool> part_failed_{false};    // this node's part has failed since the last agree()
  std::atomic<bool> short_timeout_{false};  // see on_membership_change()
  std::atomic<bool> parts_lost_{false};     // missing parts will never arrive
  // Whether the latest checkpoint failed because the disk was full, and whether the run's final one
  // is complete.
  std::atomic<bool> was_full_{false}, has_last_{false};
  bool warned_of_unshared_folder_ = false;  // that is, a folder that some node cannot see
  Background background_;                   // the background thread and its pool of buffers
};

}  // namespace hemiola
