#include "cli/runs.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <optional>
#include <ostream>
#include <sstream>
#include <utility>

#include "data/files/json_lines.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/human.h"
#include "hemiola/unstable/core/text/json.h"
#include "hemiola/unstable/io/file_store.h"
#include "hemiola/unstable/io/untrusted.h"
#include "hemiola/unstable/storage/run_files.h"
#include "hemiola/unstable/storage/run_folder.h"

namespace hemiola {
namespace {

namespace fs = std::filesystem;

constexpr const char* kRuns = "runs";
constexpr const char* kCacheFolder = ".packed";  // the default folder of data.cache, below runs/

struct ListedRun {
  std::string name, size, result;
};

std::optional<double> number_in(const Json* object, std::string_view key) {
  const Json* value = object ? object->find(key) : nullptr;
  return value ? value->number() : std::nullopt;
}

std::optional<Json> try_parse_epoch(const std::string& line) {
  std::optional<Json> epoch = try_parse_object(line);
  return epoch && number_in(&*epoch, "epoch") ? epoch : std::nullopt;
}

struct EpochLine {
  std::optional<Json> epoch;  // not set if no epoch has finished
  bool damaged = false;       // the requested line is unreadable, so `epoch` is from an earlier one
};

// The last readable epoch among the first `lines` lines of metrics.jsonl; 0 means all lines.
EpochLine last_epoch(const std::string& run, double lines) {
  const auto for_lines = [&](const auto& use) {
    std::istringstream file(read_regular_file(run + "/metrics.jsonl"));
    std::string line;
    for (double n = 0; (n < lines || lines == 0) && std::getline(file, line); ++n) use(line);
  };
  std::string text;
  for_lines([&](const std::string& line) { text = line; });
  EpochLine last{try_parse_epoch(text)};
  if (last.epoch || text.empty()) return last;
  last.damaged = true;
  for_lines([&](const std::string& line) {
    if (auto epoch = try_parse_epoch(line)) last.epoch = std::move(epoch);
  });
  return last;
}

// JSON has null for a number that is not finite, which is shown as "nan". A loss of 0 is left out,
// because that is what a program without a loss records.
std::string results_text(const Json& results) {
  std::string text;
  const auto append = [&text](std::string_view name, double value) {
    text += fmt::format("{} {} {:.5g}", text.empty() ? ':' : ',', name, value);
  };
  if (const double loss = number_in(&results, "loss").value_or(NAN); loss != 0)
    append("loss", loss);
  const Json* metrics = results.find("metrics");
  if (!metrics || !metrics->object()) return text;
  for (const auto& [name, value] : *metrics->object()) append(name, value.number().value_or(NAN));
  return text;
}

// Describes the epoch whose model was kept, or else the last one. The summary's final results take
// precedence, because a stopped run may save a model from the middle of an epoch.
std::string result_epoch(const std::string& run, const std::optional<Json>& summary) {
  const Json* final_results = summary ? summary->find("final") : nullptr;
  const auto [epoch, damaged] = last_epoch(run, number_in(final_results, "epoch").value_or(0));
  const std::string note = damaged ? "; a line of metrics.jsonl is damaged" : "";
  if (!epoch) return (summary ? "no epoch recorded" : "no epoch yet") + note;
  return fmt::format("epoch {:.0f}{}{}", *number_in(&*epoch, "epoch"),
                     results_text(final_results ? *final_results : *epoch), note);
}

std::string result_of(const std::string& run) {
  const std::optional<Json> summary = try_parse_object(read_regular_file(run + "/summary.json"));
  const std::string epoch = result_epoch(run, summary);
  if (is_alive(run)) return "running, " + epoch;
  if (!is_there(run + "/summary.json")) return "unfinished, " + epoch;
  return summary && summary->find("ended_early") ? "stopped, " + epoch : epoch;
}

// The name that commands accept: a/7 for runs/a/7.
std::string short_name(const std::string& run) { return fs::path(run).lexically_relative(kRuns); }

// Recurses, because a job's name may contain slashes and simulations have a folder of their own.
void add_rows(const std::string& folder, std::vector<ListedRun>& rows) {
  const std::vector<std::string> runs = runs_in(folder);
  for (const std::string& run : runs) {
    try {
      rows.push_back({short_name(run), human_bytes(size_of_run(run)), result_of(run)});
    } catch (const Error& failure) {
      rows.push_back({short_name(run), "?", failure.what()});
    }
  }
  std::error_code error;
  for (const std::string& name : names_in(folder)) {
    if (name == kCacheFolder) continue;
    const std::string path = folder + "/" + name;
    const bool is_run = std::ranges::contains(runs, path);
    if (is_run || !fs::is_directory(path, error)) continue;
    if (!is_link(path)) {
      add_rows(path, rows);
    } else if (folder == kRuns) {  // links further down, such as `latest`, are not jobs
      rows.push_back({short_name(path), "?", "a symbolic link, whose runs are not listed"});
    }
  }
}

// A run may come from a stranger, whose names of metrics must not control the terminal or add
// lines.
std::string as_safe_line(std::string text) {
  std::ranges::replace(text, '\n', '?');
  return replace_control_characters(std::move(text));
}

void write_listing(const std::vector<ListedRun>& rows, std::ostream& out) {
  size_t name_width = 0, size_width = 0;
  for (const ListedRun& r : rows) {
    name_width = std::max(name_width, r.name.size());
    size_width = std::max(size_width, r.size.size());
  }
  for (const ListedRun& r : rows) {
    out << r.name << std::string(name_width - r.name.size() + 2, ' ')
        << std::string(size_width - r.size.size(), ' ') << r.size << "  " << as_safe_line(r.result)
        << "\n";
  }
}

// Finds the run to delete. Unlike in other commands, a job's name alone does not stand for its
// newest run. It only matches a run stored in the job's folder itself, as earlier versions did.
std::string find_single_run(const std::string& name) {
  for (const std::string& place : places_named(name)) {
    const std::vector<std::string> runs = runs_in(place);
    std::error_code error;
    if (runs.empty()) continue;
    if (fs::equivalent(runs.back(), place, error)) return runs.back();
    throw Error(name + " is a job and not a single run; name one, for example " +
                (runs[0].starts_with("runs/") ? short_name(runs[0]) : runs[0]));
  }
  throw Error("there is no run " + name);
}

}  // namespace

void runs(const RunsOptions& options, std::ostream& out) {
  const std::string cache = std::string(kRuns) + "/" + kCacheFolder;
  if (options.remove.empty()) {
    std::vector<ListedRun> rows;
    add_rows(kRuns, rows);
    if (const uint64_t bytes = size_of(cache); bytes > 0) {
      rows.push_back(
          {kCacheFolder, human_bytes(bytes), "cached copies of data, rebuilt when needed"});
    }
    return write_listing(rows, out);
  }
  for (const std::string& name : options.remove) {
    if (name == kCacheFolder && fs::exists(cache)) {
      const uint64_t bytes = size_of(cache);
      fs::remove_all(cache);
      out << "deleted " << cache << ": " << human_bytes(bytes) << "\n";
      continue;
    }
    const std::string run = find_single_run(name);
    const uint64_t bytes = size_of_run(run);
    RunFolder::remove(run);
    out << "deleted " << run << ": " << human_bytes(bytes) << "\n";
    std::error_code ignored;
    if (fs::exists(run, ignored) && !fs::is_empty(run, ignored) && runs_in(run).empty()) {
      out << "kept the other files in " << run << "\n";
    }
  }
}

}  // namespace hemiola
