// What the leader (the node that coordinates the job) reports about a run: events for the
// listeners, a line in metrics.jsonl for each epoch, and at the end summary.json. A node makes its
// RunReport when it first becomes the leader.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>

#include "hemiola/record/node_recorder.h"
#include "hemiola/report/summary.h"
#include "hemiola/runtime/declarations.h"
#include "hemiola/runtime/node_setup.h"

namespace hemiola::runtime {

class RecordFiles;
class WorkerGeneration;

// Thread safety: not thread-safe. Worker 0 makes the calls while it runs. After the workers have
// ended, the thread that shuts the node down makes them.
class RunReport {
 public:
  // `continues` says that the metrics.jsonl in the run's folder is from this same run. The callback
  // `complete` may add to the summary before it is written. `declared` has what the user's training
  // code has declared, such as its tables. `setup` and `declared` must outlive this. Throws Error
  // if it cannot write.
  RunReport(const NodeSetup& setup, const Flags& flags, const Declarations& declared,
            bool simulated, bool continues, std::function<void(Summary&)> complete);
  ~RunReport() { free_reserve(); }

  EventStream& events() const { return *setup_.events; }

  // From now on the run's record gets the metrics and the result. Both must outlive this.
  void record_in(record::NodeRecorder& recorder, RecordFiles& files) {
    recorder_ = &recorder;
    record_files_ = &files;
  }

  // Called at the start of the job and after each change of the set of nodes (generation.h).
  void begin_generation(const WorkerGeneration& generation);
  void progress(const LiveState& state) { emit_and_record(Progress{state}); }
  void plot(const std::vector<Metric>& metrics) { emit_and_record(MetricsPlotted{metrics}); }
  // `records` are those of all epochs so far; it skips the ones that it has already. With
  // `announce_last` it emits an event for the last. `planned` is the planned number of epochs.
  void add_records(std::span<const EpochRecord> records, bool announce_last, uint32_t planned);
  // This node begins to write about so many bytes of the model. A call with 0 says that the writing
  // has ended.
  void saving(uint64_t bytes);
  // The model is on disk. `epoch` is the epoch in which Run::save() saved it, or 0 if it is the
  // final model.
  void saved(const std::string& folder, uint64_t bytes, uint32_t epoch);
  // Training has ended. `seconds`: since it began.
  void finished(std::span<const EpochRecord> records, RunTotals totals, double seconds,
                uint32_t saved_epoch);
  // Whether finished() was called and no other leader has taken over since.
  bool has_result() const { return has_result_ && !(metrics_ && metrics_->replaced()); }

  // Frees the room on the disk that was set aside so that the run's last files can be written when
  // the disk is full. Returns false if there is none.
  bool free_reserve();
  // Writes the summary to a temporary file, and returns a function that renames it to summary.json.
  [[nodiscard]] std::function<void()> draft();
  // Writes summary.json in one go.
  void publish();
  // Emits the last events of the run, once its summary is published.
  void announce_result();

 private:
  void reserve_room();
  void emit_and_record(const RunEvent& event);

  const NodeSetup& setup_;
  const Declarations& declared_;
  const Flags flags_;
  const std::function<void(Summary&)> complete_;
  std::optional<MetricsFile> metrics_;  // nothing: the run writes no files
  record::NodeRecorder* recorder_ = nullptr;
  RecordFiles* record_files_ = nullptr;
  Summary summary_;
  bool has_started_ = false, has_result_ = false, warned_of_metrics_ = false;
  std::optional<ModelSaved> model_;
  std::optional<ScopedActivity> saving_;
  // The descriptor of the file that occupies the reserved room. It has no name, so it disappears
  // with this process.
  int reserve_ = -1;
};

// For summaries: the synchronisation scheme, and the settings of [sync] that differ from their
// defaults.
std::string sync_text(const SyncOptions& sync);
// The same, unless training uses exact steps (fully synchronous ones; step_loops.h), which do not
// use these settings.
std::string scheme_text(const EngineConfig& config, const Declarations& declared);

// Warns that the run has finished before the node Faults::throwing_node reached the step at which
// it was to throw an injected exception.
void warn_of_unreached_throw(const NodeSetup& setup);

}  // namespace hemiola::runtime
