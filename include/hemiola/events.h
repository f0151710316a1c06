// Typed events, by which a run reports what it is doing. Printed text and the JSON form
// (docs/reference/events.md) are renderings of them.
//
//   EventStream events({.quiet = true}, [](const RunEvent& event) {
//     if (const auto* done = std::get_if<EpochFinished>(&event)) plot(done->record.loss);
//     if (const auto* saved = std::get_if<ModelSaved>(&event)) upload(saved->folder);
//   });
//
// Each process has its own stream. Events about the whole job come from the current leader.
#pragma once

#include <atomic>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "hemiola/core/log_level.h"
#include "hemiola/core/metric.h"
#include "hemiola/error.h"

namespace hemiola {

struct Summary;

// The result of one epoch.
struct EpochRecord {
  uint32_t epoch = 0;  // counted from 1
  double seconds = 0;  // spent on training, without evaluation
  double elapsed = 0;  // seconds since training began, including evaluations
  // The mean loss of the examples when they were trained on; 0 if there is no loss.
  double loss = 0;
  uint64_t samples = 0;         // the number of examples trained on
  std::vector<Metric> metrics;  // empty if this epoch was not evaluated
  // Under averaging: the replicas' RMS distance from their mean, relative to the mean's norm.
  std::optional<double> spread = std::nullopt;
};

// The state of a run in the middle of an epoch.
struct LiveState {
  uint32_t epoch = 0;      // counted from 1
  uint32_t epochs = 0;     // planned; 0 if the number is not known in advance
  double epoch_share = 0;  // the finished fraction of this epoch
  // The mean over this epoch's examples on the leader's first worker, or under exact steps the last
  // step's loss; 0 if there is no loss.
  double loss = 0;
  double samples_per_second = 0;  // of the whole job
  uint32_t nodes = 1;
  // The mean staleness of reads, in steps.
  double staleness = 0;
  double seconds_left = 0;  // an estimate; 0 if unknown
  // Under exact or local steps: those of the whole job that are done and planned (0: unknown).
  uint64_t step = 0, steps = 0;
  double step_seconds = 0;  // their mean since the nodes last changed
};

// Training begins.
struct RunStarted {
  std::string folder;        // where the run writes its results; empty if nowhere
  std::string resumed_from;  // a checkpoint; empty if the run starts from the beginning
  uint32_t nodes = 1;
  uint32_t workers = 1;  // in the whole job
  std::string scheme;    // such as "ssp(3)"
};

// Emitted up to five times a second during training.
struct Progress {
  LiveState state;
};

struct EpochFinished {
  EpochRecord record;
  uint32_t epochs = 0;  // planned; 0 if the number is not known in advance
};

// The worker that Run::is_writer() has called Run::plot().
struct MetricsPlotted {
  std::vector<Metric> metrics;
};

// Nodes have failed, left or joined, and training continues with the new set of nodes.
struct NodesChanged {
  uint64_t generation = 0;  // increases with every such change
  uint32_t nodes = 0;       // that take part now
  // Totals since the run began.
  uint32_t nodes_lost = 0;
  uint32_t nodes_joined = 0;
  uint32_t nodes_left = 0;  // those that have left gracefully, rather than failed
};

// The leader has decided whether a machine takes part or waits as a standby, or has found that one
// which has to take part does not help.
struct MachineJudged {
  std::string machine;  // its name
  bool takes_part = false;
  std::string problem;  // why it does not help, such as "bandwidth"; empty if it does
  // The seconds of a step with and without it. One of the two may be an estimate.
  double step_with = 0, step_without = 0;
  std::string text;  // for people
};

// This process begins to load the data or to save the model. The activity lasts until
// ActivityEnded, the next ActivityStarted, or the end of the run.
struct ActivityStarted {
  enum class Kind : uint8_t { loading, saving };
  Kind kind{};
  uint64_t bytes = 0;  // roughly how many will be read or written; 0 if unknown
};
struct ActivityEnded {};

// The run's model is completely on disk. This is emitted only at the end of the run, even if
// Run::save() has written the model earlier.
struct ModelSaved {
  std::string folder;
  uint64_t bytes = 0;
};

// A checkpoint is complete, so a run can resume from it. A background thread emits this event.
struct CheckpointSaved {
  std::string folder;  // of this one checkpoint
};

// A signal has ended a node's process. The supervisor emits this event, so it appears only in
// Output::events_file.
struct NodeKilled {
  uint32_t node = 0;
  int signal = 0;  // its number
};

// The disk is full, and the run waits for free space before it tries again to save its results.
struct WaitingForDiskSpace {
  double seconds = 0;  // how long it waits at most (the setting cluster.patience_s)
};

// Something has been holding the job back for at least 10 seconds. The leader emits this event once
// for each cause and node. These two are as in ReportWritten.
struct BottleneckFound {
  std::string cause;
  std::optional<uint32_t> node;
  std::string text;  // for people: the finding, and what to try
};

// This process was asked to stop, for example with Ctrl-C, and has begun to shut down gracefully.
// If the job has a supervisor, the supervisor emits this event.
struct StopRequested {};

// The run's HTML report is on disk. RunFinished follows, unless the run has failed.
struct ReportWritten {
  std::string path;
  std::string cause;             // the bottleneck, such as "slow_link" (record::Bottleneck)
  std::optional<uint32_t> node;  // the node that is the bottleneck, if a single one is
  // For people. `verdict` is the report's first sentence, which says what has limited the run's
  // speed, and `incidents` are its sentences about nodes that failed, left, joined or do not help.
  std::string verdict;
  std::vector<std::string> incidents;
};

// The run has ended without a failure, and its results are written.
struct RunFinished {
  std::string folder;        // the run's folder, with summary.json; may be empty
  bool ended_early = false;  // it was asked to stop before it had done all its work
  uint32_t epochs = 0;       // complete ones
  uint64_t samples = 0;      // the number of examples trained on in the whole run
  double seconds = 0;        // from the first step to the last evaluation
  // The loss of the run's final model; 0 if there is no loss. That is the model of the last epoch,
  // unless the run has kept the one of an earlier epoch, as early stopping does.
  double loss = 0;
  std::vector<Metric> metrics;  // of that model
  uint32_t nodes_lost = 0;
  std::shared_ptr<const Summary> summary;  // may be null
};

// The run has failed, or could not start. The command `hemiola`, the supervisor and Python's
// train() emit this event. In C++, join() and run() throw instead.
struct RunFailed {
  ErrorCode code = ErrorCode::job_failed;
  std::string text;
};

// A warning or a line of the log. The text is for people; programs must not depend on it.
struct LogMessage {
  Level level = Level::info;
  std::string text;  // without a line break at its end
};

// Ordinary output for people, such as a description of the data. It is printed unchanged.
struct TextOutput {
  std::string text;  // whole lines
};

using RunEvent =
    std::variant<RunStarted, Progress, EpochFinished, MetricsPlotted, NodesChanged, MachineJudged,
                 ActivityStarted, ActivityEnded, ModelSaved, CheckpointSaved, NodeKilled,
                 WaitingForDiskSpace, BottleneckFound, StopRequested, ReportWritten, RunFinished,
                 RunFailed, LogMessage, TextOutput>;

using EventListener = std::function<void(const RunEvent&)>;

// Where events go, and how much is printed.
struct Output {
  bool quiet = false;       // print only warnings and errors
  bool verbose = false;     // also report log messages below Level::warning
  bool json = false;        // stdout gets summary.json and nothing else, so text goes to stderr
  bool terminal = false;    // text goes to a terminal, where a progress line can be redrawn
  bool colour = false;      // the terminal may use colours and bold type
  std::string events_file;  // append each event to this file as a line of JSON; empty for none
  std::FILE* out = stdout;
  std::FILE* log = stderr;  // for warnings and errors; null to print none
};

// Prints events for people. It ignores `output.events_file`.
EventListener terminal_listener(const Output& output);

// Appends each event to a file or FIFO as one line of JSON. A line is written with a single system
// call, so several processes can share the file. Throws Error if the file cannot be opened. A line
// that cannot be written later is dropped, because a run must not fail for its observer's sake.
EventListener json_lines_listener(const std::string& path);

// One JSON object and a line break, such as {"event":"model_saved","folder":"m","bytes":8}.
std::string to_json_line(const RunEvent& event);

// Delivers events to the terminal, to `output.events_file` and to one more listener.
//
// All methods may be called from any thread. Listeners run on the emitting thread, one event at a
// time, so they need no lock of their own. They should return quickly and must not throw.
class EventStream {
 public:
  // Throws Error if the events file cannot be opened.
  explicit EventStream(const Output& output = {}, EventListener listener = {});

  void emit(const RunEvent& event);
  void text(std::string_view lines) { emit(TextOutput{std::string(lines)}); }
  void log(Level level, std::string_view line);

  // True if some listener uses Progress events and none has been emitted in the last 200 ms. Such
  // listeners are the events file, the constructor's `listener`, and a terminal unless the output
  // is quiet. This costs one reading of the clock, so a training loop may ask after every step.
  bool wants_progress() const;
  // After this call, wants_progress() no longer requires such a listener. The performance report
  // needs this, because it is made partly from Progress events.
  void follow_progress() { follows_progress_ = true; }

  // A program that has a progress bar of its own turns Hemiola's off.
  void show_progress_bar(bool shows) { shows_progress_bar_ = shows; }
  bool shows_progress_bar() const { return shows_progress_bar_; }
  // Until the next Progress event, so that the program can print.
  void erase_progress_bar();

 private:
  const Level lowest_level_;
  std::atomic<bool> follows_progress_, shows_progress_bar_ = true;
  std::atomic<int64_t> next_progress_ns_{0};  // on the steady clock
  std::recursive_mutex mutex_;                // recursive, so that a listener may emit
  EventListener file_, terminal_, listener_;
};

// Emits ActivityStarted now, and ActivityEnded when it is destroyed.
class ScopedActivity {
 public:
  ScopedActivity(EventStream& events, ActivityStarted::Kind kind, uint64_t bytes)
      : events_(events) {
    events_.emit(ActivityStarted{kind, bytes});
  }
  ~ScopedActivity() { events_.emit(ActivityEnded{}); }
  ScopedActivity(const ScopedActivity&) = delete;
  ScopedActivity& operator=(const ScopedActivity&) = delete;

 private:
  EventStream& events_;
};

// Metrics as the terminal shows them, each after two spaces: "  auc 0.9  accuracy 0.8".
std::string metrics_text(const std::vector<Metric>& metrics);

}  // namespace hemiola
