#include "hemiola/runtime/files/run_report.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <utility>

#include "hemiola/control/this_process.h"
#include "hemiola/runtime/files/record_files.h"
#include "hemiola/runtime/worker/generation.h"

namespace hemiola::runtime {
namespace {

// The history knows only how long the nodes took to form each membership.
void take_pauses_from(record::NodeRecorder& recorder, History::Counts& history) {
  const record::RunRecord run{.processes = recorder.processes()};
  std::map<double, double> pauses;  // by time, because one change may have several incidents
  for (const record::Incident& incident : run.last_attempt().incidents()) {
    if (incident.changes_membership()) pauses[incident.time] = incident.pause_seconds;
  }
  double total = 0;
  for (const auto& [time, pause] : pauses) {
    total += pause;
    history.longest_pause = std::max(history.longest_pause, pause);
  }
  history.paused = std::max(history.paused, total);
}

}  // namespace

RunReport::RunReport(const NodeSetup& setup, const Flags& flags, const Declarations& declared,
                     bool simulated, bool continues, std::function<void(Summary&)> complete)
    : setup_(setup), declared_(declared), flags_(flags), complete_(std::move(complete)) {
  const EngineConfig& config = setup.engine();
  summary_.job = config.name;
  if (declared.description().kind != Description().kind)
    summary_.model = declared.description().kind;
  summary_.sync = scheme_text(config, declared);
  summary_.has_borrowed_replicas = declared.borrows_replicas();
  summary_.simulated = simulated;
  summary_.seed = config.seed;
  summary_.nodes = config.cluster.nodes;
  summary_.workers = config.cluster.nodes * config.cluster.workers;
  summary_.load_seconds = declared.description().load_seconds;
  if (flags.resume) summary_.resumed = ResumedFrom{flags.resume.path, flags.resume.epoch};
  for (const DeclaredTable& table : declared.tables())
    summary_.table_names.push_back(table.spec.name);
  if (!setup.config.writes_files) return;
  metrics_.emplace(flags.run_folder, continues);
  if (continues)
    keeps_earlier_result_ = earlier_summary_.emplace(flags.run_folder).is_of_finished_run();
  reserve_disk_space();
}

// For the model and the summary. If the disk has no room, training proceeds without a reserve.
void RunReport::reserve_disk_space() {
  constexpr uint64_t kRecordBytes = 512, kKeyAndNameBytes = 24, kKnownBytesPerExample = 8;
  const auto& frontend = setup_.config.frontend;
  const uint32_t epochs = frontend && frontend->epochs > 0 ? frontend->epochs : 300;
  uint64_t bytes = (64 << 10) + kRecordBytes * std::min(epochs, 1000U);
  if (setup_.config.saves_model) {
    for (const DeclaredTable& table : declared_.tables()) {
      bytes += table.spec.rows * (sizeof(float) * table.spec.row_length + kKeyAndNameBytes);
    }
    bytes += std::min<uint64_t>(kKnownBytesPerExample * declared_.description().examples, 64 << 20);
  }
  std::error_code ignored;
  bytes =
      std::min<uint64_t>(bytes, std::filesystem::space(flags_.run_folder, ignored).available / 2);
  reserve_ = ::open(flags_.run_folder.c_str(), O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
  if (::fallocate(reserve_, 0, 0, static_cast<off_t>(bytes)) != 0) release_reserved_space();
}

bool RunReport::release_reserved_space() {
  return reserve_ >= 0 && ::close(std::exchange(reserve_, -1)) == 0;
}

void RunReport::record_in(record::NodeRecorder& recorder, RecordFiles& files) {
  recorder_ = &recorder;
  record_files_ = &files;
  files.keep_finished_record(keeps_earlier_result_);
}

void RunReport::emit_and_record(const RunEvent& event) {
  if (recorder_) recorder_->observe(event);
  events().emit(event);
}

// The real clock decides when Progress events are emitted. A simulation does not record them,
// because its record must be the same in every run.
void RunReport::progress(const LiveState& state) {
  if (summary_.simulated) return events().emit(Progress{state});
  emit_and_record(Progress{state});
}

void RunReport::begin_generation(const WorkerGeneration& generation) {
  saving(0);
  if (!generation.node.first_pass) {
    stop_keeping_earlier_result();  // it may lack this change of the nodes
    const History::Counts counts = generation.log().history().counts();
    emit_and_record(NodesChanged{generation.node.number.value, generation.place().nodes,
                                 counts.lost, counts.joined, counts.left});
  } else if (!std::exchange(has_started_, true)) {
    // It may have begun with more or fewer nodes than were planned.
    if (generation.node.number.value == 1) {
      summary_.nodes = generation.place().nodes;
      summary_.workers = summary_.nodes * generation.place().workers_per_node;
    }
    if (recorder_ && flags_.paused_seconds > 0)
      recorder_->observe_restart(flags_.paused_seconds + process_age());
    events().emit(RunStarted{flags_.run_folder, flags_.resume.path, summary_.nodes,
                             summary_.workers, summary_.sync});
  }
}

void RunReport::begin_new_work() {
  if (!earlier_summary_) return;
  earlier_summary_->remove();
  earlier_summary_.reset();
  stop_keeping_earlier_result();
  // A run that is killed from now on must not leave a record that calls it finished.
  if (record_files_) record_files_->write_now();
}

void RunReport::stop_keeping_earlier_result() {
  keeps_earlier_result_ = false;
  if (record_files_) record_files_->keep_finished_record(false);
}

void RunReport::add_records(std::span<const EpochRecord> records, bool announce_last,
                            uint32_t planned, std::optional<double> ended) {
  std::vector<EpochRecord>& epochs = summary_.epochs;
  const size_t known = epochs.size();
  if (records.size() <= known) return;
  std::ranges::copy(records.subspan(known), std::back_inserter(epochs));
  if (ended) {
    epochs.back().seconds = *ended - (epochs.size() > 1 ? epochs.end()[-2].elapsed : 0);
    epochs.back().elapsed = *ended;
  }
  const std::string error = metrics_ ? metrics_->add(std::span(epochs).subspan(known)) : "";
  if (!error.empty() && !std::exchange(warned_of_metrics_, true)) {
    events().log(Level::warning,
                 error + "; training continues, and the missing lines will be written later");
  }
  if (announce_last) {
    emit_and_record(
        EpochFinished{epochs.back(), declared_.description().stops_early ? 0 : planned});
  }
}

void RunReport::saving(uint64_t bytes) {
  saving_.reset();
  if (bytes > 0) saving_.emplace(events(), ActivityStarted::Kind::saving, bytes);
}

void RunReport::saved(const std::string& folder, uint64_t bytes, uint32_t epoch) {
  model_ = {folder, bytes};
  if (has_result_) summary_.kept_epoch = epoch;
}

void RunReport::finished(std::span<const EpochRecord> records, RunTotals totals, double seconds,
                         uint32_t saved_epoch) {
  add_records(records, false, 0);
  // The last may have more metrics now. The times stay as they were reported.
  const auto reported = std::exchange(summary_.epochs, {records.begin(), records.end()});
  for (size_t i = 0; i < records.size(); ++i) {
    summary_.epochs[i].seconds = reported[i].seconds;
    summary_.epochs[i].elapsed = reported[i].elapsed;
  }
  for (const EpochRecord& record : records) totals.samples += record.samples;
  if (recorder_) take_pauses_from(*recorder_, totals.history);
  summary_.membership_changes = totals.membership_changes;
  summary_.totals = std::move(totals);
  summary_.seconds = seconds;
  summary_.kept_epoch = std::min(saved_epoch, static_cast<uint32_t>(records.size()));
  if (const auto& describe = declared_.description().evaluated_on) {
    summary_.evaluated_on = describe(records);
  }
  has_result_ = true;
}

std::function<void()> RunReport::draft() {
  saving(0);
  complete_(summary_);
  if (!metrics_ || keeps_earlier_result_) return [] {};
  return draft_summary(flags_.run_folder, summary_);
}

void RunReport::publish() {
  // Signals are blocked until the file is complete, so that no partial file is left behind.
  struct BlockedSignals {
    sigset_t before;
    BlockedSignals() {
      sigset_t all;
      sigfillset(&all);
      pthread_sigmask(SIG_BLOCK, &all, &before);
    }
    ~BlockedSignals() { pthread_sigmask(SIG_SETMASK, &before, nullptr); }
  } blocked;
  draft()();
}

void RunReport::announce_result() {
  if (model_) events().emit(*model_);
  if (record_files_) record_files_->write_result(summary_);
  events().emit(run_finished(summary_, flags_.run_id.empty() ? "" : flags_.run_folder));
}

std::string scheme_text(const EngineConfig& config, const Declarations& declared) {
  if (!declared.exact_steps() || config.sync.averages()) return sync_text(config.sync);
  return declared.exact_steps()->bits > 0 ? "exact compress=" + config.sync.average.codec.name()
                                          : "exact";
}

std::string sync_text(const SyncOptions& sync) {
  std::string text = sync.scheme->name();
  for (const auto& [table, staleness] : sync.tables) text += " " + table + "=" + staleness.name();
  if (sync.placement->adapts() && !sync.scheme->rotate) {
    text += " placement=" + sync.placement->name();
  }
  for (const auto& [table, placement] : sync.placements) {
    text += " " + table + ".placement=" + placement.name();
  }
  return text;
}

void warn_of_unreached_throw(const NodeSetup& setup) {
  if (setup.flags.faults.throwing_step == 0) return;
  setup.events->log(
      Level::warning,
      fmt::format("{} had no effect, because no worker of node {} reached step {}",
                  setup.fault_name("--throw", "faults.throwing_step"),
                  setup.flags.faults.throwing_node, setup.flags.faults.throwing_step));
}

}  // namespace hemiola::runtime
