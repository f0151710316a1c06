#include "hemiola/record/node_recorder.h"

#include <algorithm>
#include <utility>

#include "hemiola/record/record_json.h"

namespace hemiola::record {
namespace {

constexpr size_t kMaxWaitingObservations = 1 << 16;
constexpr size_t kHotRowsPerProcess = 4;
// Plotted metrics may arrive before the first epoch ends, so this many of the kMaxMetrics names are
// reserved for the loss and the other metrics of the epochs.
constexpr size_t kReservedMetricNames = 16;

}  // namespace

NodeRecorder::NodeRecorder(Options options)
    : now_(std::move(options.now)),
      resources_(std::move(options.resources)),
      meters_(options.process.workers),
      tracer_(NodeId{options.process.node}, clock_, now_),
      own_(std::move(options.process)) {}

void NodeRecorder::observe(const RunEvent& event) {
  const Instant now = now_();
  const std::lock_guard lock(mutex_);
  if (observations_.size() >= kMaxWaitingObservations) return;
  const auto note = [&](const Metric& metric) {
    observations_.push_back({Observation::Kind::metric, now, metric});
  };
  if (const auto* progress = std::get_if<Progress>(&event)) {
    if (progress->state.loss != 0) note({"running_loss", progress->state.loss});
    if (progress->state.step > 0) note({kStepsDone, static_cast<double>(progress->state.step)});
  } else if (const auto* epoch = std::get_if<EpochFinished>(&event)) {
    if (epoch->record.loss != 0) note({"loss", epoch->record.loss});
    std::ranges::for_each(epoch->record.metrics, note);
  } else if (const auto* plotted = std::get_if<MetricsPlotted>(&event)) {
    for (const Metric& metric : plotted->metrics) {
      observations_.push_back({Observation::Kind::plotted_metric, now, metric});
    }
  } else if (std::holds_alternative<CheckpointSaved>(event)) {
    observations_.push_back({Observation::Kind::checkpoint, now});
  } else if (std::holds_alternative<NodesChanged>(event)) {
    observations_.push_back({Observation::Kind::end_of_pause, now});
  }
}

void NodeRecorder::observe_pause(Instant began, bool has_averaged) {
  const Instant now = now_();
  const std::lock_guard lock(mutex_);
  if (observations_.size() >= kMaxWaitingObservations) return;
  observations_.push_back({has_averaged ? Observation::Kind::mean : Observation::Kind::pause,
                           now,
                           {},
                           (now - began).seconds()});
}

void NodeRecorder::add_to_pause_of_join(Duration lost) {
  const std::lock_guard lock(mutex_);
  if (observations_.size() < kMaxWaitingObservations)
    observations_.push_back({Observation::Kind::wait_for_newcomer, now_(), {}, lost.seconds()});
}

void NodeRecorder::observe_restart(double paused_seconds) {
  const std::lock_guard lock(mutex_);
  observations_.push_back({Observation::Kind::restart, now_(), {}, paused_seconds});
}

void NodeRecorder::set_table_names(std::vector<std::string> names) {
  const std::lock_guard lock(mutex_);
  table_names_ = std::move(names);
}

void NodeRecorder::set_machines(std::vector<MachineFacts> machines) {
  const std::lock_guard lock(mutex_);
  machines_ = std::move(machines);
}

std::vector<MachineFacts> NodeRecorder::machines() {
  const std::lock_guard lock(mutex_);
  return machines_;
}

void NodeRecorder::merge(ProcessRecord process) {
  const std::lock_guard lock(mutex_);
  others_.merge(std::move(process));
}

void NodeRecorder::merge_update(ProcessRecord update) {
  const std::lock_guard lock(mutex_);
  const auto known = std::ranges::find_if(others_.processes, [&](const ProcessRecord& p) {
    return p.node == update.node && p.began == update.began && p.processes == 1;
  });
  if (known == others_.processes.end() || known->ended > update.ended ||
      known->interval_seconds != update.interval_seconds) {
    return;
  }
  for (uint32_t i = 0; i < update.intervals.size(); ++i) {
    known->interval(update.first_interval + i) = std::move(update.intervals[i]);
  }
  update.first_interval = known->first_interval;
  update.intervals = std::move(known->intervals);
  if (update.incidents.empty()) update.incidents = std::move(known->incidents);
  *known = std::move(update);
}

std::vector<ProcessRecord> NodeRecorder::processes() {
  const std::lock_guard lock(mutex_);
  RunRecord all = others_;
  if (own_.has_begun()) all.merge(own_.process());
  return std::move(all.processes);
}

ProcessRecord NodeRecorder::own_process() {
  const std::lock_guard lock(mutex_);
  return own_.process();
}

std::vector<ProcessRecord> NodeRecorder::other_processes() {
  const std::lock_guard lock(mutex_);
  return others_.processes;
}

void NodeRecorder::choose_origin(Instant now) {
  if (origin_) return;
  clock_.lead();
  const std::lock_guard lock(mutex_);
  origin_ = Instant{clock_.shared(now).ns - seconds(others_.seconds()).ns};
}

void NodeRecorder::read_meters(Instant now, ProcessUsage& usage) {
  ProcessRecord& process = own_.process();
  process.step_times = {};
  process.fetch_seconds = 0;
  std::map<std::pair<TableId, Key>, double> hot_rows;
  for (size_t w = 0; w < meters_.size(); ++w) {
    meters_[w].set_resolution(seconds(process.interval_seconds));
    const WorkerMeter::Reading reading = meters_[w].take(now);
    for (const auto& span : reading.spans) own_.add(range(span.begin, span.end), w, span.usage);
    usage.add(reading.row_reads);
    process.step_times.add(reading.step_times);
    process.fetch_seconds += reading.fetch_seconds;
    for (const auto& row : reading.hot_rows) hot_rows[{row.table, row.key}] += row.seconds;
  }
  // A suspension within a step is noticed by both the worker's meter and the tracer, so their
  // figures must not be added.
  StepTimes& times = process.step_times;
  times.stalls = std::max(times.stalls, suspensions_);
  times.longest_stall = std::max(times.longest_stall, longest_suspension_);

  process.hot_rows.clear();
  for (const auto& [row, time] : hot_rows) {
    if (row.first.value >= table_names_.size()) continue;
    process.hot_rows.push_back({table_names_[row.first.value], row.second.value, time});
  }
  std::ranges::stable_sort(process.hot_rows, std::greater(), &HotRow::seconds);
  process.hot_rows.resize(std::min(process.hot_rows.size(), kHotRowsPerProcess));
}

void NodeRecorder::measure(Instant now, bool with_resources) {
  if (!origin_ || !started_at_) return;
  const std::lock_guard lock(mutex_);
  if (!own_.has_begun()) {
    own_.begin(seconds_at(*started_at_));
    measured_at_ = resources_read_at_ = *started_at_;
    if (resources_) cpu_seconds_ = resources_().cpu_seconds;
  }
  own_.advance(seconds_at(now));
  for (const MessageTracer::Suspension& suspension : tracer_.take_suspensions()) {
    own_.add_suspension(range(suspension.begin, suspension.end));
    ++suspensions_;
    longest_suspension_ =
        std::max(longest_suspension_, (suspension.end - suspension.begin).seconds());
  }
  ProcessUsage usage = tracer_.take_sent();
  read_meters(now, usage);
  own_.add(range(std::exchange(measured_at_, now), now), usage);
  for (const auto& [kind, local_time, metric, length] : std::exchange(observations_, {})) {
    const double time = seconds_at(local_time);
    if (kind == Observation::Kind::metric) own_.add_metric(metric.name, time, metric.value);
    if (kind == Observation::Kind::plotted_metric)
      own_.add_metric(metric.name, time, metric.value, kMaxMetrics - kReservedMetricNames);
    if (kind == Observation::Kind::checkpoint)
      own_.add_incident({Incident::Kind::checkpoint, time});
    if (kind == Observation::Kind::end_of_pause) own_.end_pause(time);
    if (kind == Observation::Kind::pause || kind == Observation::Kind::mean)
      own_.add_pause({std::max(time - length, 0.0), time}, kind == Observation::Kind::mean);
    if (kind == Observation::Kind::wait_for_newcomer)
      own_.add_to_pause_of_join({time - length, time});
    if (kind == Observation::Kind::restart)
      own_.add_incident({Incident::Kind::restarted, time, 0, length});
  }
  if (!with_resources) return;
  tracer_.describe_links(own_.process());
  if (!resources_) return;
  const ProcessResources used = resources_();
  own_.add(range(std::exchange(resources_read_at_, now), now),
           {.cpu_seconds = used.cpu_seconds - std::exchange(cpu_seconds_, used.cpu_seconds)},
           used.memory_bytes);
}

void NodeRecorder::add_incident(const Incident& incident) {
  const std::lock_guard lock(mutex_);
  own_.add_incident(incident);
}

Instant NodeRecorder::take_start_of_pause(Instant stopped_at) {
  Instant latest{INT64_MIN};
  for (WorkerMeter& meter : meters_) {
    latest = std::max(latest, meter.take_start_of_aborted_call().value_or(stopped_at));
  }
  return std::min(latest, stopped_at);
}

NodeRecorder::Serialized NodeRecorder::take_serialized(bool wants_whole, bool wants_update) {
  const std::lock_guard lock(mutex_);
  if (!own_.has_begun()) return {};
  const ProcessRecord& process = own_.process();
  const ProcessRecorder::Changes changes = own_.take_changes();
  Serialized serialized;
  serialized.update_is_whole = changes.first_interval <= process.first_interval;
  if (wants_whole || (wants_update && serialized.update_is_whole)) {
    serialized.whole = compact_text(to_json(process));
  }
  if (wants_update && !serialized.update_is_whole) {
    serialized.update = compact_text(to_json(process, changes.first_interval, changes.incidents));
  }
  return serialized;
}

}  // namespace hemiola::record
