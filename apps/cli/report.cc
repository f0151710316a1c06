#include "cli/report.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <optional>
#include <ostream>

#include "hemiola/error.h"
#include "hemiola/unstable/core/text/human.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/io/untrusted.h"
#include "hemiola/unstable/net/http_server.h"
#include "hemiola/unstable/record/diagnosis.h"
#include "hemiola/unstable/record/page.h"
#include "hemiola/unstable/storage/run_files.h"
#include "hemiola/unstable/storage/run_folder.h"

namespace hemiola {
namespace {

constexpr const char* kComparisonFile = "comparison.html";

record::ReportedRun read_reported_run(const std::string& folder) {
  // Check this before reading the record, or a run that ends in between would appear to have been
  // killed.
  const bool was_alive = is_alive(folder);
  return {folder, record::read_record(folder), was_alive};
}

void write_page_to(const std::string& typed_path, const std::string& page) {
  const std::string path = follow_links(typed_path);
  refuse_special_file(path);
  // A file that cannot be read is refused too.
  if (size_of(path) > 0 && !read_regular_file(path).starts_with(record::kPageOpening)) {
    refuse_to_overwrite(typed_path, "choose another file with --out");
  }
  publish_file(path, page);
}

void print_diagnosis(const record::ReportedRun& run, std::ostream& out) {
  const record::Diagnosis diagnosis = record::diagnose(run.record);
  const record::Finding& first = diagnosis.findings[0];
  out << fmt::format("{}: {} after {}\n", run.name, record::state_of(run),
                     human_seconds(run.record.seconds()));
  if (!run.record.facts.failure.empty()) out << "  " << run.record.facts.failure << "\n";
  out << first.sentence << "\n";
  for (const std::string& line : first.evidence) out << "  " << line << "\n";
  if (!first.advice.empty()) out << "  " << first.advice << "\n";
  for (const std::string& line : diagnosis.incidents) out << line << "\n";
  for (const std::string& line : diagnosis.machines) out << line << "\n";
}

// The run that the server shows. It may not have begun yet.
class WatchedRun {
 public:
  explicit WatchedRun(std::string name) : name_(std::move(name)) {}

  // Returns an empty list until the run has a record. Throws Error if it has ended without one.
  std::vector<record::ReportedRun> read() {
    if (folder_.empty()) {
      const std::string folder = resolve_run(name_, [](const std::string& candidate) {
        return is_alive(candidate) || record::has_record(candidate);
      });
      const bool has_ended = has_run(folder) && !is_alive(folder);
      if (!has_ended && !record::has_record(folder)) return {};
      folder_ = folder;  // from now on, newer runs of the job do not replace it
    }
    return {read_reported_run(folder_)};
  }

  // Returns the data that an open page requests every second. The record may be large, so it is
  // read again only when it has changed or the run has ended.
  const std::string& live_data() {
    std::error_code ignored;
    const std::pair version(!folder_.empty() && is_alive(folder_),
                            std::filesystem::last_write_time(
                                std::filesystem::path(folder_) / record::kRecordFile, ignored));
    if (version != live_version_) {
      const bool had_folder = !folder_.empty();  // otherwise `version` is not that of the run
      live_data_ = record::live_data(read());
      if (had_folder) live_version_ = version;
    }
    return live_data_;
  }

 private:
  std::string name_, folder_;
  std::string live_data_;
  std::optional<std::pair<bool, std::filesystem::file_time_type>> live_version_;
};

[[noreturn]] void serve_report(const ReportOptions& options, std::ostream& out) {
  WatchedRun run(options.runs[0]);
  const std::vector<record::ReportedRun> first = run.read();
  const auto answer = [&](std::string_view path) -> net::HttpResponse {
    if (path == "/") return {200, "text/html; charset=utf-8", record::live_page(run.read())};
    if (path == "/" + std::string(record::kLiveDataFile)) {
      return {200, "application/json", run.live_data()};
    }
    return {.status = 404};
  };
  net::HttpServer server({.host = options.host, .port = options.port}, answer);
  if (first.empty()) out << options.runs[0] << " has no record yet; the page waits for one\n";
  if (!server.is_loopback()) {
    out << "everyone who can reach this address can read the report, including the settings\n";
  }
  out << "serving " << (first.empty() ? options.runs[0] : first[0].name) << " at " << server.url()
      << " until you press Ctrl-C" << std::endl;
  for (;;) server.serve_once();
}

std::vector<std::string> comparison_row(const record::ReportedRun& run) {
  record::WorkerUsage usage;
  double bytes = 0;
  for (const record::ProcessRecord& process : run.record.processes) {
    usage.add(process.total());
    bytes += process.process_total().bytes_sent;
  }
  const record::RunFacts& facts = run.record.facts;
  const double seconds = run.record.seconds();
  const auto loss = std::ranges::find(facts.final_metrics, "loss", &Metric::name);
  const record::Bottleneck cause = record::diagnose(run.record).findings[0].cause;
  return {run.name,
          std::string(record::state_of(run)),
          facts.scheme,
          std::to_string(facts.nodes),
          human_seconds(seconds),
          seconds > 0 ? human_count(usage.examples / seconds) : "-",
          human_bytes(static_cast<uint64_t>(std::min(bytes, 1e18))),
          loss == facts.final_metrics.end() ? "-" : fmt::format("{:.4g}", loss->value),
          std::string(record::kBottleneckNames[static_cast<size_t>(cause)])};
}

void print_comparison(const std::vector<record::ReportedRun>& runs, std::ostream& out) {
  std::vector<std::vector<std::string>> rows = {
      {"run", "state", "scheme", "nodes", "time", "examples/s", "sent", "loss", "bottleneck"}};
  for (const record::ReportedRun& run : runs) rows.push_back(comparison_row(run));
  std::vector<size_t> widths(rows[0].size());
  for (const auto& row : rows) {
    for (size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], row[i].size());
  }
  for (const auto& row : rows) {
    for (size_t i = 0; i + 1 < row.size(); ++i) out << fmt::format("{:{}}  ", row[i], widths[i]);
    out << row.back() << "\n";
  }
}

}  // namespace

void report(const ReportOptions& options, std::ostream& out) {
  if (options.serve) serve_report(options, out);
  const std::string folder = resolve_run(options.runs[0], record::has_record);
  const std::vector<record::ReportedRun> runs = {read_reported_run(folder)};
  std::string path = options.out;
  if (path.empty()) {
    path = (std::filesystem::path(folder) / record::kReportFile).string();
    write_file_of_run(folder, record::kReportFile, record::report_page(runs));
  } else {
    write_page_to(path, record::report_page(runs));
  }
  print_diagnosis(runs[0], out);
  out << "report: " << path << "\n";
}

void compare(const ReportOptions& options, std::ostream& out) {
  std::vector<record::ReportedRun> runs;
  for (const std::string& name : options.runs) {
    runs.push_back(read_reported_run(resolve_run(name, record::has_record)));
  }
  const std::string path = options.out.empty() ? kComparisonFile : options.out;
  write_page_to(path, record::report_page(runs));
  print_comparison(runs, out);
  out << "comparison: " << path << "\n";
}

}  // namespace hemiola
