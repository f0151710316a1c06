// What the leader (the node that coordinates the job) reports about a run, which is one execution
// of a job. It emits events to the listeners, such as the terminal output and the user's callbacks.
// It also writes a line to metrics.jsonl for each epoch, and at the end the *summary*, the run's
// results in summary.json. Both files are in the run's output folder. A node makes its RunReport
// when it first becomes the leader.
//
// A resumed run finds the summary of its earlier *attempt*, the execution that it continues. That
// file is deleted as soon as the run does *new work*, which is work beyond its checkpoint, because
// the file would claim a result even if the run then failed. If the run had finished and has
// nothing to do, the file stays as it is, because it describes the training.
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

// Thread safety: not thread-safe. The job's first training thread, which is on the leader, makes
// the calls as long as it runs. After the training threads have ended, the thread that shuts the
// node down makes them.
class RunReport {
 public:
  // `setup` has the job's settings and the stream to which events are emitted.
  // `flags` names the output folder and the checkpoint, if any, from which the run resumes.
  // `continues` says that the metrics.jsonl in the output folder is from this same run. The
  // callback `complete` may add to the summary before it is written. `declared` has what the user's
  // training code has declared, such as its *tables* (matrices of parameters). `setup` and
  // `declared` must outlive this. `simulated` says that the job runs on a simulated cluster. Throws
  // Error if it cannot write.
  RunReport(const NodeSetup& setup, const Flags& flags, const Declarations& declared,
            bool simulated, bool continues, std::function<void(Summary&)> complete);
  ~RunReport() { release_reserved_space(); }

  EventStream& events() const { return *setup_.events; }

  // From now on the metrics and the summary also go into the run's *record*, the measurements
  // over time from which report.html is made. `recorder` collects the record, and `files` writes
  // it. Both must outlive this object.
  void record_in(record::NodeRecorder& recorder, RecordFiles& files);

  // Called at the start of the job and after each change of the set of nodes. The time between two
  // such changes is a *generation* (generation.h).
  void begin_generation(const WorkerGeneration& generation);
  // Deletes the summary of the earlier attempt. Only the first call has an effect.
  void begin_new_work();
  // These emit the current progress of the training, and points for the learning curves in
  // report.html.
  void progress(const LiveState& state);
  void plot(const std::vector<Metric>& metrics) { emit_and_record(MetricsPlotted{metrics}); }
  // Adds the results of epochs to metrics.jsonl and to the summary. `records` has the results of
  // all epochs so far (it is not the run's record). Those that were added before are skipped. With
  // `announce_last` it emits an event for the last epoch. `planned` is the planned number of
  // epochs.
  void add_records(std::span<const EpochRecord> records, bool announce_last, uint32_t planned);
  // Reports that this node begins to write its part of the model, which has roughly `bytes` bytes.
  // A call with 0 says that the writing has ended.
  void saving(uint64_t bytes);
  // The model is on disk. `epoch` is the epoch in which the training code saved it with
  // Run::save(), or 0 if it is the final model.
  void saved(const std::string& folder, uint64_t bytes, uint32_t epoch);
  // Training has ended after `seconds`. `totals` has sums over the run, such as CPU time and bytes
  // sent. `saved_epoch` means the same as `epoch` in saved().
  void finished(std::span<const EpochRecord> records, RunTotals totals, double seconds,
                uint32_t saved_epoch);
  // Whether finished() was called and no other leader has taken over since.
  bool has_result() const { return has_result_ && !(metrics_ && metrics_->replaced()); }

  // Frees the room on the disk that was set aside so that the model and the summary can be written
  // when the disk is full. Returns false if no room is set aside.
  bool release_reserved_space();
  // Writes the summary to a temporary file, and returns a function that renames it to summary.json.
  [[nodiscard]] std::function<void()> draft();
  // Writes summary.json in one go.
  void publish();
  // Call this once the summary is published. It emits ModelSaved if a model was saved, writes the
  // final record if record_in() was called, and emits the event that the run has finished.
  void announce_result();

 private:
  void reserve_disk_space();
  // From now on the summary and the record of a finished earlier attempt may be replaced.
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
  // The descriptor of the file that occupies the reserved room. The file has no name in the file
  // system, so it disappears with this process.
  int reserve_ = -1;
};

// A text for the summary. It names the synchronisation scheme (how nodes synchronise the model,
// such as "allreduce"), followed by any staleness bounds that are set for individual tables.
// It also names the placements, the policies that decide which nodes hold which rows of a table.
// Placements of individual tables are always named. The placement of the whole job is named only if
// it moves or replicates rows and the scheme is not "rotate", which moves rows itself.
std::string sync_text(const SyncOptions& sync);
// Like sync_text(), but returns "exact" if the training code has declared exact steps (fully
// synchronous ones; step_loops.h) and the scheme is not one that averages copies of the model.
std::string scheme_text(const EngineConfig& config, const Declarations& declared);

// To test fault tolerance, a user can ask that a node throws an exception at a certain step
// (Faults::throwing_step). If the user has, this warns that the run has finished before the node
// reached that step.
void warn_of_unreached_throw(const NodeSetup& setup);

}  // namespace hemiola::runtime
