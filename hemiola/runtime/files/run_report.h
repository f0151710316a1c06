// What the leader reports about a run: events, metrics.jsonl and summary.json.
//
// A resumed run deletes the earlier summary as soon as it works beyond its checkpoint, because the
// file would claim a result even if the run then failed. A run with nothing to do keeps it.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>

#include "hemiola/events/summary.h"
#include "hemiola/record/node_recorder.h"
#include "hemiola/runtime/node/node_setup.h"
#include "hemiola/runtime/worker/declarations.h"

namespace hemiola::runtime {

class RecordFiles;
class WorkerGeneration;

// Thread safety: belongs to the leader's first worker, and then to the thread that ends the node.
class RunReport {
 public:
  // `continues`: the folder's metrics.jsonl is from this run. `complete` may add to the summary.
  // `setup` and `declared` must outlive this. Throws Error if it cannot write.
  RunReport(const NodeSetup& setup, const Flags& flags, const Declarations& declared,
            bool simulated, bool continues, std::function<void(Summary&)> complete);
  ~RunReport() { release_reserved_space(); }

  EventStream& events() const { return *setup_.events; }

  // Also puts the metrics and the summary into the record. The arguments must outlive this.
  void record_in(record::NodeRecorder& recorder, RecordFiles& files);

  void begin_generation(const WorkerGeneration& generation);
  // Deletes the summary of the earlier attempt. Idempotent.
  void begin_new_work();
  void progress(const LiveState& state);
  // `records` has all epochs so far. Those that were added before are skipped. `ended` replaces the
  // time of the last one.
  void add_records(std::span<const EpochRecord> records, bool announce_last, uint32_t planned,
                   std::optional<double> ended = {});
  // This node begins to write about `bytes` of the model; 0 says that it has finished.
  void saving(uint64_t bytes);
  // The epoch is that of Run::save(), or 0 for the final model.
  void saved(const std::string& folder, uint64_t bytes, uint32_t epoch);
  void finished(std::span<const EpochRecord> records, RunTotals totals, double seconds,
                uint32_t saved_epoch);
  // Whether finished() was called and no other leader has taken over since.
  bool has_result() const { return has_result_ && !(metrics_ && metrics_->replaced()); }

  // Frees the disk space set aside for the model and the summary. Returns false if there is none.
  bool release_reserved_space();
  // Writes the summary to a temporary file, and returns a function that renames it to summary.json.
  [[nodiscard]] std::function<void()> draft();
  void publish();
  // Emits the final events and writes the final record. REQUIRES: the summary is published.
  void announce_result();

 private:
  void reserve_disk_space();
  void stop_keeping_earlier_result();
  void emit_and_record(const RunEvent& event);

  const NodeSetup& setup_;
  const Declarations& declared_;
  const Flags flags_;
  const std::function<void(Summary&)> complete_;
  std::optional<MetricsFile> metrics_;  // empty if the run writes no files
  record::NodeRecorder* recorder_ = nullptr;
  RecordFiles* record_files_ = nullptr;
  Summary summary_;
  std::optional<EarlierSummary> earlier_summary_;  // empty once the run has done new work
  bool keeps_earlier_result_ = false;
  bool has_started_ = false, has_result_ = false, warned_of_metrics_ = false;
  std::optional<ModelSaved> model_;       // set by saved(), and emitted by announce_result()
  std::optional<ScopedActivity> saving_;  // emits events when writing the model begins and ends
  // An unlinked file that occupies the reserved space.
  int reserve_ = -1;
};

// For the summary: the scheme, with the staleness bounds and placements that it does not imply.
std::string sync_text(const SyncOptions& sync);
// Like sync_text(), but "exact" for exact steps, followed by their compression.
std::string scheme_text(const EngineConfig& config, const Declarations& declared);

// Warns if the run has finished before Faults::throwing_step.
void warn_of_unreached_throw(const NodeSetup& setup);

}  // namespace hemiola::runtime
