// The *record* of a run: how every worker has spent its time, and what was sent over every link.
// The leader collects it in record.json (docs/reference/record.md).
//
// Each process measures in intervals of equal length, and merges neighbouring ones so that the
// record does not grow with the length of the run. Times are seconds since training first began; a
// resumed run continues the same time axis.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/core/metric.h"
#include "hemiola/unstable/core/text/json.h"

namespace hemiola::record {

inline constexpr std::string_view kRecordFile = "record.json";
// Every such file begins with this, which tells it from a user's own file of the same name.
inline constexpr std::string_view kRecordOpening = "{\"hemiola_record\":";

// The metric under which the leader notes how many exact or local steps the job has taken.
inline constexpr const char* kStepsDone = "steps_done";

// The limits that bound the size of a record.
inline constexpr size_t kMaxIntervals = 256;
inline constexpr size_t kMaxProcessesPerNode = 8;  // older ones are summed into one ProcessRecord
inline constexpr size_t kMaxMetrics = 64;          // different metric names in each process
// In each process. At this limit, the incidents that record old checkpoints are dropped first.
inline constexpr size_t kMaxIncidents = 512;

// At any time a worker does exactly one of these. The *usual time* of a step is its number of
// examples times a running estimate of the worker's time per example.
enum class Activity : uint8_t {
  computing,
  evaluating,
  communicating,  // blocked while messages were prepared, under way or processed
  waiting,        // blocked because another worker had not yet done what this one needed
  stalled,        // its process was suspended, or a step took over 4 times its usual time + 20 ms
  saving,         // a checkpoint or the model
  paused,         // the membership was changing
};
inline constexpr std::array<std::string_view, 7> kActivityNames = {
    "computing", "evaluating", "communicating", "waiting", "stalled", "saving", "paused"};

// What one worker did in a span of time, or the sum over several workers or spans.
struct WorkerUsage {
  std::array<double, kActivityNames.size()> seconds{};  // by Activity
  double examples = 0;
  double steps = 0;  // a micro-batch counts as one step
  // The time spent `waiting`, by the node that was waited for. In an Interval this is approximate:
  // merging intervals keeps the three longest waits, and record.json attributes all waiting to the
  // node with the longest. The exact sums are in ProcessRecord::peers.
  std::map<uint32_t, double> waited_for;

  double& operator[](Activity activity) { return seconds[static_cast<size_t>(activity)]; }
  double operator[](Activity activity) const { return seconds[static_cast<size_t>(activity)]; }
  double total_seconds() const;
  // Adds `other`, multiplied by `factor`.
  void add(const WorkerUsage& other, double factor = 1);
};

// What a whole process did in a span of time.
struct ProcessUsage {
  double bytes_sent = 0;
  double messages_sent = 0;
  double cpu_seconds = 0;  // of all threads; 0 on a simulated cluster
  // Reads of table rows, by where the row was found.
  double rows_local = 0;    // this node stores it
  double rows_cached = 0;   // a cached copy was within the staleness bound
  double rows_fetched = 0;  // the worker had to wait for it
  // staleness_sum / staleness_count is the mean staleness of the reads, in steps. Under an
  // averaging scheme it is the mean number of times per step that averaging changed a replica.
  double staleness_sum = 0;
  double staleness_count = 0;

  void add(const ProcessUsage& other, double factor = 1);
};

// The mean of a metric's values in one interval, and the mean of their times.
struct MetricPoint {
  double time = 0;
  double value = 0;
  double count = 0;  // of the values

  void add(const MetricPoint& other);
};

struct Interval {
  std::vector<WorkerUsage> workers;
  ProcessUsage process;
  double memory_bytes = 0;                     // the largest resident size that was seen
  std::map<std::string, MetricPoint> metrics;  // of the leader or the writer

  void add(const Interval& other);
};

// What a process has noted about one node of the job. It has such an entry for its own node too if
// its workers wait for each other.
struct Peer {
  double waited_seconds = 0;  // for that node, summed over this process's workers
  double bytes_received = 0;
  double messages_received = 0;
  double latency = 0;  // the shortest time that a message has taken
  // These two cover only that node's messages of at least 1 KB. They are the time during which at
  // least one of them was in transit, without the latency, and their total size. transfer_bytes /
  // transfer_seconds is the rate that the link delivers.
  double transfer_seconds = 0;
  double transfer_bytes = 0;

  void add(const Peer& other, double factor = 1);
};

// How long the computing took in the steps of a process, without the time spent in calls to
// Hemiola. `seconds` excludes stalls (Activity::stalled).
struct StepTimes {
  double examples = 0;
  double seconds = 0;
  // Only for loops over micro-batches, as in PyTorch: the number of the job's whole batches from
  // this process's first micro-batch to its last.
  double batches = 0;
  // Each batch ends with an optimizer step. These are the number of such steps that were timed, and
  // their time, which is all computing between the last micro-batch of one batch and the first of
  // the next. A step is not timed if a collective operation, such as a barrier, lies in between.
  double optimizer_steps = 0;
  double optimizer_seconds = 0;
  // The parts of Activity::computing that were Hemiola's own work (OwnWork in exact_steps.h). On a
  // GPU, they are the time for which it could not compute the model.
  double adding_seconds = 0, copying_seconds = 0, checking_seconds = 0;
  // The largest number of micro-batches that one batch had, counted over all nodes.
  double micro_batches_per_step = 0;
  // How many the process could take at once. In a sum, it is that of the last one that computed
  // any.
  double micro_batches_at_once = 0;
  double stalls = 0;         // the number of steps that have stalled
  double longest_stall = 0;  // in seconds

  void add(const StepTimes& other, double factor = 1);
};

// A row of a parameter table for which workers were often blocked.
struct HotRow {
  std::string table;
  uint64_t key = 0;
  double seconds = 0;  // spent blocked; an estimate that tends to be too low
};

// Something that happened to the job at one moment.
struct Incident {
  enum class Kind : uint8_t { failed, left, joined, checkpoint, restarted };
  Kind kind{};
  double time = 0;
  uint32_t node = 0;  // the node that failed, left gracefully or joined
  // From the last step before it to the first after it. The time axis lacks the pause of a restart.
  double pause_seconds = 0;

  bool changes_membership() const { return kind < Kind::checkpoint; }
};
inline constexpr std::array<std::string_view, 5> kIncidentNames = {"failed", "left", "joined",
                                                                   "checkpoint", "restarted"};

// The measurements of one process. A node has several of these if its process was replaced.
struct ProcessRecord {
  uint32_t node = 0;
  std::string host;
  uint32_t cores = 0;         // that the process may use; 0 in simulations
  bool uses_network = false;  // false if its links are Unix sockets, or if it has none
  uint32_t workers = 1;
  double began = 0;  // when these measurements begin
  double ended = 0;  // when they end
  // If they combine several processes of the node: their number, and when the last began.
  uint32_t processes = 1;
  double last_began = 0;

  // intervals[i] begins at (first_interval + i) * interval_seconds. That length is 2^k for a whole
  // k, which may be negative.
  double interval_seconds = 0;
  uint32_t first_interval = 0;
  std::vector<Interval> intervals;

  std::map<uint32_t, Peer> peers;  // by node
  StepTimes step_times;
  std::vector<HotRow> hot_rows;
  double fetch_seconds = 0;         // time blocked while fetching rows, in hot_rows or not
  std::vector<Incident> incidents;  // those that this process has seen while it was the leader

  // The sums over all intervals, and over all workers.
  WorkerUsage total() const;
  ProcessUsage process_total() const;
  // The interval with this number on the time axis. It is added if it is not there yet.
  Interval& interval(uint32_t number);
  // Merges neighbouring intervals until they are at least `seconds` long.
  void coarsen(double seconds);
};

// The length of the intervals in a record that goes up to `time`.
double interval_seconds_at(double time);

struct TableFacts {
  std::string name;
  uint64_t rows = 0;  // 0 for a sparse table, which creates rows as they are used
  uint32_t dim = 0;   // the length of a row
};

// What a machine has done for the job, as of the last steps.
struct MachineFacts {
  std::string name;
  bool takes_part = true;  // otherwise it is a standby
  double share = 0;        // of the examples
  // The seconds of a step, or of a pass over blocks, with and without it; 0 if not known. Unless
  // `is_measured`, one of them is an estimate.
  double step_with = 0, step_without = 0;
  bool is_measured = false;
  std::string problem;  // a sentence, if it does not help
};

// A machine on which nodes were kept out of the job, because they differ, fail or compute wrongly.
struct RefusedMachine {
  std::string name;
  std::string reason;  // one line
};

// What is known about the run as a whole.
struct RunFacts {
  // A run is `stopped` if it has shut down early because it was asked to.
  enum class State : uint8_t { running, finished, stopped, failed };

  std::string id;      // random; a resumed run keeps it
  std::string job;     // the job's name
  std::string model;   // the kind of a built-in model; empty for a user's program
  std::string scheme;  // such as "ssp(3)"
  bool simulated = false;
  double started_at = 0;  // when training first began, in seconds since 1970; 0 in simulations
  uint32_t generation = 0;
  uint32_t nodes = 1;  // at the start
  // A run that was killed stays `running`; see is_alive() in storage/run_folder.h.
  State state = State::running;
  std::string failure;  // why it has failed
  uint32_t epochs = 0;  // complete ones; set only once the run is `finished` or `stopped`
  // The next three are also set only then. `rows_lost` counts rows that went back to a checkpoint,
  // an outdated backup or their initial values. `replicas_lost` counts replicas whose node failed
  // before their latest steps were averaged.
  uint64_t rows_lost = 0;
  uint32_t replicas_lost = 0;
  // The metrics of the resulting model. "loss" comes first, if there is one.
  std::vector<Metric> final_metrics;

  // `micro_batches` is true if the program uses ExactSteps. `dense_values` is the number of
  // parameters that every worker holds in full.
  bool micro_batches = false;
  uint64_t dense_values = 0;
  std::vector<TableFacts> tables;
  std::vector<MachineFacts> machines;   // empty unless the job has several
  std::vector<RefusedMachine> refused;  // since the launcher was last started

  std::map<std::string, std::string> settings;  // as text
  std::vector<std::string> written_settings;    // the keys of those that the user has set
};
inline constexpr std::array<std::string_view, 4> kStateNames = {"running", "finished", "stopped",
                                                                "failed"};

struct RunRecord {
  RunFacts facts;
  std::vector<ProcessRecord> processes;  // ordered by node, and then by time

  double began() const;    // the time at which the measurements begin
  double seconds() const;  // the time at which the measurements end
  // The incidents of all processes, in order of time.
  std::vector<Incident> incidents() const;
  // The part since the run was last resumed, which is all of it if it never was. The settings in
  // `facts` describe only that part.
  RunRecord last_attempt() const;
  // Adds a process's measurements, which replace older ones of the same process. Adding the same
  // one again changes nothing.
  void merge(ProcessRecord process);
};

// The content of record.json, in which all processes have intervals of the same length.
Json to_json(RunRecord record);
// Both are safe for untrusted input. They throw an Error that names the file or `place`.
RunRecord parse_record(std::string_view text, const std::string& place);
RunRecord read_record(const std::string& run_folder);
bool has_record(const std::string& run_folder);

}  // namespace hemiola::record
