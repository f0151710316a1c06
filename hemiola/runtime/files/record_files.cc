#include "hemiola/runtime/files/record_files.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <system_error>
#include <utility>

#include "hemiola/control/this_process.h"
#include "hemiola/core/random.h"
#include "hemiola/io/disk_calls.h"
#include "hemiola/record/record_json.h"
#include "hemiola/runtime/files/run_report.h"
#include "hemiola/unstable/io/file_store.h"
#include "hemiola/unstable/record/diagnosis.h"
#include "hemiola/unstable/record/page.h"
#include "hemiola/unstable/storage/run_files.h"
#include "hemiola/unstable/storage/run_folder.h"

namespace hemiola::runtime {
namespace {

constexpr Duration kFirstWrite = milliseconds(250), kWritePeriod = seconds(1);
constexpr Duration kLongestWritePeriod = seconds(10);
// A large record is written less often, so that making its text takes at most this share of a core
// for each node of the job.
constexpr double kWritingShare = 0.002;

std::optional<record::RunRecord> record_in(const std::string& folder) {
  try {
    return record::read_record(folder);
  } catch (const std::exception&) {
    return std::nullopt;
  }
}

std::string cause_of(const record::Finding& finding) {
  return std::string(record::kBottleneckNames[static_cast<size_t>(finding.cause)]);
}

record::RunFacts facts_of(const EngineConfig& config, const Declarations& declared) {
  record::RunFacts facts{.job = config.name,
                         .scheme = scheme_text(config, declared),
                         .nodes = config.cluster.nodes,
                         .micro_batches = declared.exact_steps().has_value(),
                         .dense_values = declared.dense_values()};
  const Description& description = declared.description();
  if (description.kind != Description().kind) facts.model = description.kind;
  for (const DeclaredTable& table : declared.tables()) {
    if (!declared.trains_tables() || declared.is_replica(table)) continue;
    facts.tables.push_back(
        {table.spec.name, table.spec.sparse() ? 0 : table.spec.rows, table.length});
  }
  for (const auto& [key, value] : config.values) facts.settings[key] = value;
  for (const auto& [key, value] : description.settings) facts.settings[key] = value;
  for (const auto& [key, value] : facts.settings) {
    if (config.has_named(key)) facts.written_settings.push_back(key);
  }
  return facts;
}

}  // namespace

RecordFiles::RecordFiles(const NodeSetup& setup, const Flags& flags, const Declarations& declared,
                         record::NodeRecorder& recorder, double unix_time, Refusals refusals)
    : events_(*setup.events),
      recorder_(recorder),
      refusals_(std::move(refusals)),
      folder_(flags.run_folder),
      created_at_(recorder.now()),
      next_write_ns_((created_at_ + kFirstWrite).ns),
      facts_(facts_of(setup.engine(), declared)),
      known_fingerprint_(fingerprint_of_file()) {
  facts_.id = flags.run_id;
  facts_.simulated = unix_time == 0;
  record::RunRecord known{.processes = recorder.processes()};
  facts_.started_at = std::max(unix_time - known.seconds(), 0.0);
  std::optional<record::RunRecord> earlier = record_in(folder_);
  if (!earlier || earlier->facts.id != facts_.id) return;
  facts_.started_at = earlier->facts.started_at;
  has_finished_record_ = earlier->facts.state == record::RunFacts::State::finished &&
                         is_there(fmt::format("{}/{}", folder_, record::kReportFile));
  for (record::ProcessRecord& process : earlier->processes) recorder.merge(std::move(process));
}

uint64_t RecordFiles::fingerprint_of_file() const {
  const DiskCalls::Scope call;
  struct stat status{};
  const std::string path = fmt::format("{}/{}", folder_, record::kRecordFile);
  return ::lstat(path.c_str(), &status) == 0
             ? mix(status.st_ino, static_cast<uint64_t>(status.st_mtim.tv_sec),
                   static_cast<uint64_t>(status.st_mtim.tv_nsec))
             : 0;
}

std::optional<record::RunRecord> RecordFiles::write_record() {
  if (keeps_record_) return std::nullopt;
  facts_.generation = generation_;
  facts_.machines = recorder_.machines();
  if (facts_.state != record::RunFacts::State::finished &&
      facts_.state != record::RunFacts::State::stopped)
    facts_.refused = refusals_();  // otherwise they are those of the summary
  if (fingerprint_of_file() != known_fingerprint_) {
    const auto other = record_in(folder_);
    if (other && other->facts.generation > facts_.generation) return std::nullopt;
  }
  const Instant start = recorder_.now();
  const double cpu_at_start = thread_cpu_seconds();
  record::RunRecord run{facts_, recorder_.processes()};
  const std::string text = record::compact_text(to_json(run)) + "\n";
  const double share = kWritingShare * std::max(facts_.nodes, 1U);
  const Duration pause =
      std::clamp(seconds((thread_cpu_seconds() - cpu_at_start) / share),
                 std::min(start - created_at_, kWritePeriod), kLongestWritePeriod);
  next_write_ns_ = (start + pause).ns;
  // The report from before a resume must not outlive the record that it describes.
  if (!std::exchange(has_written_, true)) remove_report(folder_);
  write_file_of_run(folder_, record::kRecordFile, text);
  known_fingerprint_ = fingerprint_of_file();
  return run;
}

void RecordFiles::write_now() {
  const std::lock_guard lock(mutex_);
  try {
    std::optional<record::RunRecord> run = has_ended_ ? std::nullopt : write_record();
    if (const auto found = run ? live_diagnosis_.observe(std::move(*run)) : std::nullopt)
      events_.emit(
          BottleneckFound{cause_of(*found), found->node, found->sentence + " " + found->advice});
  } catch (const std::exception& error) {
    events_.log(Level::info, error.what());
  }
}

void RecordFiles::write_soon() {
  if (recorder_.now().ns < next_write_ns_) return;
  if (background_.valid() &&
      background_.wait_for(std::chrono::seconds(0)) == std::future_status::timeout)
    return;
  try {
    background_ = std::async(std::launch::async, [this] { write_now(); });
  } catch (const std::system_error&) {  // the background thread could not be started
    next_write_ns_ = INT64_MAX;
  }
}

void RecordFiles::close() {
  const std::lock_guard lock(mutex_);
  has_ended_ = true;
}

void RecordFiles::write_last(const std::function<void(record::RunFacts&)>& describe_end) {
  const std::lock_guard lock(mutex_);
  if (std::exchange(has_ended_, true)) return;
  describe_end(facts_);
  try {
    const std::optional<record::RunRecord> run = write_record();
    if (!run) return;
    write_file_of_run(folder_, record::kReportFile, record::report_page({{folder_, *run}}));
    if (facts_.state == record::RunFacts::State::running) return;  // the others may continue
    // The folder of a run that has failed without any result is about to be removed (RunFolder).
    if (facts_.state == record::RunFacts::State::failed && !has_run(folder_)) return;
    const record::Diagnosis diagnosis = record::diagnose(*run);
    const record::Finding& first = diagnosis.findings[0];
    std::vector<std::string> lines = diagnosis.incidents;
    for (const record::MachineFacts& machine : facts_.machines) {
      if (!machine.problem.empty()) lines.push_back(machine.problem + ".");
    }
    events_.emit(ReportWritten{fmt::format("{}/{}", folder_, record::kReportFile), cause_of(first),
                               first.node, first.sentence, lines});
  } catch (const std::exception& error) {
    // If the run has failed, this is not a warning, so that the user sees only the run's own error.
    const bool has_failed =
        facts_.state == record::RunFacts::State::failed || !facts_.failure.empty();
    events_.log(has_failed ? Level::info : Level::warning,
                fmt::format("cannot write the run's report: {}", error.what()));
  }
}

void RecordFiles::write_result(const Summary& summary) {
  write_last([&](record::RunFacts& facts) {
    using State = record::RunFacts::State;
    facts.state = summary.totals.ended_early ? State::stopped : State::finished;
    // A program without a loop over epochs has one record, which is no epoch.
    facts.epochs = summary.totals.has_epoch_loop ? static_cast<uint32_t>(summary.epochs.size()) : 0;
    facts.refused = summary.refused;
    facts.rows_lost = summary.totals.history.rows.lost();
    // The summary counts only the failures since the run was last resumed.
    const record::RunRecord run{.processes = recorder_.processes()};
    const auto failures = static_cast<uint32_t>(std::ranges::count(
        run.incidents(), record::Incident::Kind::failed, &record::Incident::kind));
    facts.replicas_lost = std::max(summary.replicas_lost(), failures * summary.replicas_per_node());
    std::vector<Metric> metrics = summary.final_metrics();
    if (summary.final_loss() != 0) metrics.insert(metrics.begin(), {"loss", summary.final_loss()});
    metrics.resize(std::min(metrics.size(), record::kMaxMetrics));
    facts.final_metrics = std::move(metrics);
  });
}

void RecordFiles::write_failure(const std::string& reason) {
  if (recorder_.processes().empty()) return;  // training has not begun
  write_last([&](record::RunFacts& facts) {
    facts.state = record::RunFacts::State::failed;
    facts.failure = reason;
  });
}

void RecordFiles::write_leaders_failure(const std::string& reason) {
  if (recorder_.processes().empty()) return;  // training has not begun
  write_last([&](record::RunFacts& facts) { facts.failure = reason; });
}

}  // namespace hemiola::runtime
