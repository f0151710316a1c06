// Writes the checkpoints of a run while training goes on.
//
// When no worker trains, mostly between epochs, the nodes agree on the next checkpoint. Each node
// copies its rows into buffers and trains on; a thread writes the buffers to a file, syncs it, and
// puts a small file beside it. When node 0 has found the small files of all nodes, it writes the
// manifest and removes old checkpoints. So the last whole checkpoint always stays.
//
// All nodes must see the folder, or send their files there (FileStore::is_far). Else no checkpoints
// are written, and the log says so. If a disk fails, the checkpoint is lost, the log has a warning,
// and training goes on.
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
#include "hemiola/storage/shard.h"
#include "hemiola/table/rows/table_set.h"

namespace hemiola {

// One node's, for the whole run. Its workers share it.
class Checkpoints {
 public:
  using Log = std::function<void(Level, const std::string&)>;

  // `about`: the part of the manifest that all checkpoints of the run share. `data`: its names must
  // outlive this. `elapsed`: seconds that the run had trained before it was resumed.
  Checkpoints(CheckpointOptions options, Manifest about, JobData data, double elapsed, Log log,
              const FileStore& store = disk());
  // Waits for the checkpoint that is being written.
  ~Checkpoints();

  // By file; empty for workers that do not speak for their node.
  using Contents = std::vector<ShardContent>;

  // Where the run stands.
  struct Point {
    ProgressLog log;     // including the finished blocks of the current pass
    uint32_t epoch = 0;  // how many epochs are finished
    double elapsed = 0;  // seconds since the run began
    bool last = false;   // of the run
    const TableSet& tables;
    ReplicaSet* replicas = nullptr;
    uint64_t examples = 0;         // in a pass
    std::function<void()> gather;  // brings the whole model to each node; all workers call it
    std::function<std::vector<EpochRecord>()> epochs;
    uint64_t cut = 0;                // as in Manifest
    RowsRecovered recovered{};       // so far; a resumed run still reports the rows that were lost
    const Contents* held = nullptr;  // is written in place of the present state

    bool moves() const;  // rows may move between nodes at any time
    bool all_there(std::span<const double> found) const;
  };
  // Every worker of the job calls this at the same points. REQUIRES: no worker trains; all that was
  // learnt is in the tables, or in replicas at rest.
  using Sum = std::function<std::vector<double>(std::vector<double>)>;  // over all workers
  void at(const Point& point, WorkerPort& port, const Sum& sum);
  // As at(), but copies the state into memory, for Point::held.
  std::optional<Contents> hold(const Point& point, WorkerPort& port, const Sum& sum);
  // As at(): waits for the checkpoint that is being written. True for all if a disk was too full.
  bool settle(const Place& place, WorkerPort& port, const Sum& sum);
  // On node 0: workers that have trained for so many `seconds` without a break should take one.
  bool is_overdue(double elapsed, double seconds) const {
    const double every = options_.every.seconds;
    return every > 0 && elapsed - last_elapsed_ >= every && seconds >= every / 4;
  }

  // The view changes: node 0 now waits only briefly for other nodes.
  void hurry() { hurry_ = true; }
  // The run is over, `ok` or not: waits for the checkpoint that is being written.
  void finish(bool ok);

  // Numbers of the checkpoints that this node began to write and that may still exist, in order.
  // REQUIRES: no worker runs.
  const std::vector<uint32_t>& begun() const { return begun_; }
  const std::string& folder() const { return options_.folder; }
  const Manifest& about() const { return about_; }

  // What this node counted. Call it after finish().
  CheckpointTotals totals() const;

 private:
  // A checkpoint that is being written.
  struct Writing {
    Manifest manifest;  // with the shards of this node, once they are written
    std::string path;
    std::vector<std::shared_ptr<ShardFile>> files;  // by table; averages: the replicas
    uint32_t node = 0;
    bool last = false;
  };

  bool due(const Point& point, WorkerPort& port, const Sum& sum) const;
  struct Next {
    uint32_t sequence = 0;    // 0: none, because the last one is still being written
    bool has_folder = false;  // node 0 has created it
  };
  Next agree(const Point& point, bool speaks, const Sum& sum);
  std::string path_of(uint32_t sequence) const;
  bool make_folder(const std::string& path) const;
  enum class Seen : uint8_t { not_by_all, by_all, by_transfer };  // some nodes send their parts
  Seen seen(const Point& point, uint32_t sequence, bool speaks, const Sum& sum);
  bool copy(const Point& point, uint32_t sequence, WorkerPort& port, const Sum& sum);
  std::optional<Contents> content(const Point& point, WorkerPort& port, const Sum& sum);
  void begin_writing(const Point& point, uint32_t sequence, const Contents& contents);
  void end_of_writing(const std::shared_ptr<Writing>& writing);
  void publish(Writing& writing);
  Manifest wait_for_part(const Writing& writing, uint32_t node) const;

  const CheckpointOptions options_;
  const Manifest about_;
  const JobData data_;
  const Log log_;
  const FileStore& store_;
  // Only the first worker of the node writes these.
  std::vector<uint32_t> begun_;       // in order
  std::atomic<double> last_elapsed_;  // the run's time at the last checkpoint
  CheckpointTotals totals_;           // without these, which the background counts:
  std::atomic<uint64_t> written_{0}, failed_{0}, bytes_{0};
  std::atomic<bool> part_failed_{false};  // this node's part, since the nodes last agreed
  std::atomic<bool> hurry_{false};
  std::atomic<bool> hopeless_{false};                    // parts that are missing now will not come
  std::atomic<bool> was_full_{false}, has_last_{false};  // of the latest that was begun
  bool said_blind_ = false;  // the log already says that not all nodes see the folder
  Background background_;
};

}  // namespace hemiola
