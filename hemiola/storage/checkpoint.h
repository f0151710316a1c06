// A node's share in writing checkpoints. The workers agree on a Plan at a boundary, and each node
// begins with its own parts. The rest happens in the background, while training goes on:
//
//   1. Each node writes its parts to its own disk, and holds them as a snapshot.
//   2. The *collector* fetches those that are not in its folder already, and publishes the
//      manifest, which completes the checkpoint. Only then does it remove older checkpoints.
//   3. All nodes fetch the collector's report, and delete the files that it has copied.
//
// If a disk fails or a node leaves, the checkpoint is lost, and training continues with a warning.
// If that was the collector, the next checkpoint is due at once.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "hemiola/events/summary.h"
#include "hemiola/storage/checkpoint_options.h"
#include "hemiola/storage/snapshot_parts.h"

namespace hemiola {

// Thread safety: the node's first worker calls the methods, and shares the State with the
// background.
class Checkpoints {
 public:
  using Log = std::function<void(Level, const std::string&)>;
  // The collector calls this in the background, with the folder of each complete checkpoint.
  using OnSaved = std::function<void(const std::string& folder)>;

  // `base_manifest` has the fields that all checkpoints share. The row names in `data` must outlive
  // this object. `elapsed` is the training time in seconds before the run was resumed.
  Checkpoints(CheckpointOptions options, Manifest base_manifest, JobData data, double elapsed,
              Log log, const FileStore& store = disk(), OnSaved on_saved = {});

  // The same on all nodes, except for `rank`.
  struct Plan {
    uint32_t number = 0;
    Generation generation;
    std::vector<Member> members;
    uint32_t rank = 0, collector = 0;    // indices into `members`
    bool has_untried_collector = false;  // on another machine
    bool is_last = false;                // of the run
  };
  // Returns at once, unless `parts` borrow memory: then it writes them first. The collector's
  // `manifest` is published, with the leader's progress log. REQUIRES: no node is_busy().
  void begin(Plan plan, Manifest manifest, Snapshot parts, WorkerPort& port);

  // For a collector whose disk hangs: the checkpoint counts as failed, and no node stays busy with
  // it. The write goes on, and completes it if the disk answers. With tables it does nothing.
  void give_up_collecting(WorkerPort& port);

  enum class Stage : uint8_t { writing_parts, completing, awaiting_collector, idle };
  Stage stage() const;
  bool is_busy() const { return !writing_.expired(); }
  struct State {
    CheckpointTotals totals;
    uint32_t last_failure = 0;  // the last checkpoint that this node's disk has cost as collector
    // Of the latest checkpoint.
    bool has_found_disk_full = false, needs_other_collector = false, has_untried_collector = false;
    double elapsed = 0;  // of the run, in seconds

    bool should_retry() const { return needs_other_collector && has_untried_collector; }
  };
  State state() const;
  // At the time `elapsed`, training has waited `blocked` seconds for a checkpoint that was begun or
  // else skipped.
  void count(double elapsed, double blocked, bool was_skipped);

  bool is_due(double elapsed) const;  // by time, or because another machine should try
  // Whether workers that have trained for `seconds` without a break should pause for a checkpoint.
  bool is_overdue(double elapsed, double seconds) const {
    return is_due(elapsed) && (seconds >= options_.every.seconds / 4 || state().should_retry());
  }

  // No checkpoint on this disk has this number or a higher one, nor has an abandoned one, into
  // which a frozen node may still write.
  uint32_t next_number() const;
  uint32_t next_own_number() const;  // without a look at the disk
  // The checkpoints that this node has begun, in order. Some may have failed or been deleted.
  const std::vector<uint32_t>& begun() const { return begun_; }
  const std::string& folder() const { return options_.folder; }
  const Manifest& base_manifest() const { return base_manifest_; }

 private:
  struct Report;
  struct Writing;

  void write_own_parts(Writing& writing, WorkerPort& port);
  void complete(Writing& writing, WorkerPort& port);                // on the collector
  void collect(Writing& writing, uint32_t rank, WorkerPort& port);  // likewise
  void await_collector(Writing& writing, WorkerPort& port);         // on the others
  void record(const Plan& plan, const Report& report);

  const CheckpointOptions options_;
  const Manifest base_manifest_;
  const JobData data_;
  const Log log_;
  const FileStore& store_;
  const OnSaved on_saved_;
  std::vector<uint32_t> begun_;
  std::weak_ptr<Writing> writing_;
  mutable std::mutex mutex_;
  State state_;
};

// Adds a checkpoint of which this process has all parts, and returns its path. Throws Error.
std::string write_checkpoint_alone(const std::string& folder, Manifest manifest,
                                   const Snapshot& parts);

}  // namespace hemiola
