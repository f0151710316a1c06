// The results of a run. The leader appends a line to metrics.jsonl after each epoch, and writes
// summary.json atomically at the end. A former leader may only have been suspended, so both are
// written in a way that keeps it from overwriting its successor's files.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "hemiola/average/replicas/delay.h"
#include "hemiola/cluster/membership/history.h"
#include "hemiola/core/conviction.h"
#include "hemiola/core/metric.h"
#include "hemiola/core/stats.h"
#include "hemiola/events.h"
#include "hemiola/unstable/record/record.h"

namespace hemiola {

// Seconds, summed over workers. `idle` covers other waits, as for collectives and checkpoints.
struct TimeSpent {
  double compute = 0, evaluate = 0, wait_rows = 0, wait_clock = 0, average = 0, idle = 0;

  TimeSpent& operator+=(const TimeSpent& other) {
    compute += other.compute, evaluate += other.evaluate;
    wait_rows += other.wait_rows, wait_clock += other.wait_clock;
    average += other.average, idle += other.idle;
    return *this;
  }
};

// The counters of one worker, or their sum over several workers or generations.
struct WorkerTotals {
  // Its `wait_rows` and `wait_clock` are not filled in, because `tables` counts these waits.
  TimeSpent time;
  WorkerStats tables;
  // How often averaging changed a worker's replica while it computed a step.
  DelayHistogram delays;
  // This node's averaging rounds, by the reason why they stopped waiting for more workers.
  std::map<std::string, uint64_t> rounds;

  // Leaves out the waiting times by node, because an earlier generation had other ranks.
  void add_earlier(const WorkerTotals& earlier);
};

// For a run that has ended early: the work that it did after its last complete epoch. It also
// describes the saved model of a run in which a failure has lost rows after the last evaluation, or
// which was resumed in the middle of an epoch that it did not complete.
struct PartialEpoch {
  // The fraction of the next epoch that was trained.
  double share = 0;
  double seconds = 0;
  // A program without epochs() reports this work in its last record.
  bool has_record = false;
  // The last checkpoint excludes this work, so a resumed run repeats it and stays bit-identical.
  bool is_repeated_on_resume = false;
  // The saved model includes this work.
  bool saved = false;
  // If `saved`, the metrics of that model. Empty if the program has supplied no functions to
  // compute them (`final_evaluation`), or if their computation was given up after 3 seconds.
  std::vector<Metric> metrics;
};

// Sums over the job's nodes and workers. Times, traffic and table accesses are collected from the
// processes that are in the job at its end, so they exclude those that have failed or left.
struct RunTotals {
  uint64_t samples = 0;  // the training examples in Summary::epochs
  double cpu_seconds = 0;
  TimeSpent time;
  // Not a sum, but the median over one worker's last 65,536 blocks.
  double ns_per_example = 0;
  uint64_t bytes_sent = 0;
  uint64_t messages = 0;
  // This includes the generations that only redistribute partitions.
  uint64_t membership_changes = 0;
  History::Counts history;
  // The run was asked to stop and has shut down gracefully.
  bool ended_early = false;
  bool has_epoch_loop = false;  // the program calls Run::epochs()
  PartialEpoch partial_epoch;
  WorkerStats tables;
  DelayHistogram delays;                   // as in WorkerTotals
  std::map<std::string, uint64_t> rounds;  // as in WorkerTotals, for the leader's node only
};

// The checkpoints of the run, as the leader has counted them.
struct CheckpointTotals {
  uint64_t written = 0;
  uint64_t failed = 0;         // a disk failed, or a node did not answer
  uint64_t skipped = 0;        // because the previous one was still being written
  uint64_t bytes = 0;          // of those written
  double blocked = 0;          // seconds that training was stopped for them
  double longest_blocked = 0;  // for one of them
  // The run's final checkpoint has been written completely.
  bool has_last = false;
};

struct ResumedFrom {
  std::string checkpoint;
  uint32_t epoch = 0;
};

struct Summary {
  // For example "wordnet", "mf" and "ssp(3)".
  std::string job, model, sync;
  bool simulated = false;
  uint64_t seed = 0;
  uint32_t nodes = 1;       // at the start
  uint32_t workers = 1;     // in the whole job, at the start
  double load_seconds = 0;  // to read or generate the data
  double seconds = 0;       // from the first step to the last evaluation
  RunTotals totals;
  // A copy of totals.membership_changes.
  uint64_t membership_changes = 0;
  std::vector<std::string> table_names;  // in order of TableId
  std::vector<EpochRecord> epochs;
  bool has_borrowed_replicas = false;
  // The epoch of the program's last Run::save(), or 0.
  uint32_t kept_epoch = 0;
  // The data that the metrics refer to, such as "9.9 k held-out ratings".
  std::string evaluated_on;
  // Empty if checkpoints were turned off.
  std::optional<CheckpointTotals> checkpoints;
  // If set, the times, traffic and table accesses in `totals` count from that checkpoint.
  // `totals.samples`, `seconds` and `epochs` include the part of the run before it.
  std::optional<ResumedFrom> resumed;
  std::vector<Conviction> convictions;
  std::vector<record::RefusedMachine> refused;  // including those of `convictions`
  std::optional<OtherBits> other_bits;

  // The epoch whose model the run delivers: `kept_epoch`, or else the last. Null if there is none.
  // Its metrics may be empty.
  const EpochRecord* result() const;
  // The loss of that epoch, or 0 if there is none.
  double final_loss() const;
  // The metrics of the delivered model. These are those of `totals.partial_epoch` if that was
  // saved, and otherwise those of result(), or of the last evaluated epoch before it.
  std::vector<Metric> final_metrics() const;
  bool has_replicas() const;
  uint32_t replicas_per_node() const;  // 0 unless has_replicas()
  // Replicas that failed with their nodes. What they had learnt since their last exchange is lost.
  uint32_t replicas_lost() const;
};

// `folder` is empty if the event should not name the run's folder.
RunFinished run_finished(Summary summary, std::string folder);

std::string to_json(const Summary& summary);         // indented
std::string to_json_line(const EpochRecord& epoch);  // one line with its line break

// Writes the summary to a temporary file, and returns a function that renames it to summary.json.
// Both throw Error if the disk fails. Earlier temporary files are deleted, so a former leader
// cannot publish its own.
[[nodiscard]] std::function<void()> draft_summary(const std::string& folder,
                                                  const Summary& summary);

// The summary.json that a run's folder has when the run is resumed. It describes the folder only
// until the run does work beyond its checkpoint.
class EarlierSummary {
 public:
  explicit EarlierSummary(const std::string& folder);

  // Whether there is such a file, and it is that of a run that has done all its work.
  bool is_of_finished_run() const;
  // Deletes the file, unless another leader has replaced it meanwhile.
  void remove() const;

 private:
  const std::string path_;
  const std::string text_;  // empty if there is no file
};

// Writes metrics.jsonl. Each leader starts a new file, because a former one may wake up and append
// to the file that it has open. The new file begins as a copy, so that no line is lost if the job
// ends at once. The first add() replaces the copied lines, so it must get all finished epochs.
class MetricsFile {
 public:
  // A new run passes `keep_lines` = false, since lines in the folder are from another run. Throws
  // Error if the file cannot be created.
  explicit MetricsFile(const std::string& folder, bool keep_lines = true);
  ~MetricsFile();
  MetricsFile(const MetricsFile&) = delete;
  MetricsFile& operator=(const MetricsFile&) = delete;

  // Returns an empty string, or the reason for a failure. The next call then retries these lines.
  std::string add(std::span<const EpochRecord> epochs);
  std::string add(const EpochRecord& epoch) { return add(std::span(&epoch, 1)); }
  // Whether another leader has replaced the file since.
  bool replaced() const;

 private:
  std::string write();

  std::string path_;
  std::string unwritten_;          // whole lines
  bool has_copied_lines_ = false;  // the file or `unwritten_` has the previous leader's lines
  bool must_truncate_ = false;     // the next write replaces the contents of the file
  int fd_ = -1;
};

}  // namespace hemiola
