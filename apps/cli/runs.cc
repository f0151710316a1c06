#include "cli/runs.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <map>
#include <optional>
#include <ostream>
#include <sstream>

#include "hemiola/core/check.h"
#include "hemiola/core/text/human.h"
#include "hemiola/core/text/json.h"
#include "hemiola/io/file_store.h"
#include "hemiola/io/untrusted.h"
#include "hemiola/report/json_text.h"
#include "hemiola/storage/run_folder.h"

namespace hemiola {
namespace {

namespace fs = std::filesystem;

constexpr const char* kRuns = "runs";
constexpr const char* kCacheFolder = ".packed";  // the default folder of data.cache, below runs/

struct ListedRun {
  std::string name, size, result;
};

using Numbers = std::map<std::string, double>;

// Returns nullopt if the text is damaged.
std::optional<Numbers> try_parse_numbers(const std::string& text) {
  try {
    return numbers_in_json(text, "");
  } catch (const Error&) {
    return {};
  }
}

struct EpochLine {
  Numbers numbers;       // empty if no epoch has finished
  bool damaged = false;  // the requested line is unreadable, so `numbers` is from an earlier one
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
  const auto is_valid = [](const auto& n) { return n && n->contains("epoch"); };
  EpochLine epoch;
  if (text.empty()) return epoch;
  if (const auto numbers = try_parse_numbers(text); is_valid(numbers)) return {*numbers};
  epoch.damaged = true;
  for_lines([&](const std::string& line) {
    if (const auto numbers = try_parse_numbers(line); is_valid(numbers)) epoch.numbers = *numbers;
  });
  return epoch;
}

// The loss and the metrics among the numbers whose names begin with `prefix`, as in
// "loss 0.83, rmse 0.924".
std::string results_text(const Numbers& numbers, const std::string& prefix) {
  // JSON has null in place of a number that is not finite.
  const auto loss = numbers.find(prefix + "loss");
  std::string text = fmt::format("loss {:.5g}", loss == numbers.end() ? NAN : loss->second);
  const std::string metrics = prefix + "metrics/";
  for (const auto& [name, value] : numbers) {
    if (!name.starts_with(metrics)) continue;
    text += fmt::format(", {} {:.5g}", name.substr(metrics.size()), value);
  }
  return text;
}

// Describes the epoch whose model was kept, or else the last one, as in
// "epoch 4: loss 0.83, rmse 0.924". The final results in the summary take precedence over that
// epoch's, because a run that is stopped may save a model from the middle of an epoch.
std::string result_epoch(const std::string& run, const Numbers& summary, bool has_final_results) {
  const auto kept = summary.find("final/epoch");
  const auto [numbers, damaged] = last_epoch(run, kept == summary.end() ? 0 : kept->second);
  const std::string note = damaged ? "; a line of metrics.jsonl is damaged" : "";
  if (numbers.empty()) return (summary.empty() ? "no epoch yet" : "no epoch recorded") + note;
  return fmt::format(
      "epoch {:.0f}: {}{}", numbers.at("epoch"),
      has_final_results ? results_text(summary, "final/") : results_text(numbers, ""), note);
}

std::string result_of(const std::string& run) {
  const std::string text = read_regular_file(run + "/summary.json");
  const std::optional<Numbers> numbers = try_parse_numbers(text);
  const Json summary = numbers ? parse_json(text, run) : Json(Json::Object());
  const std::string epoch =
      result_epoch(run, numbers.value_or(Numbers()), summary.find("final") != nullptr);
  if (is_alive(run)) return "running, " + epoch;
  if (!is_there(run + "/summary.json")) return "unfinished, " + epoch;
  return summary.find("ended_early") ? "stopped, " + epoch : epoch;
}

// The name that commands accept: a/7 for runs/a/7.
std::string short_name(const std::string& run) { return fs::path(run).lexically_relative(kRuns); }

// Adds the runs in `folder` and in its subfolders. Subfolders exist because a job's name may
// contain slashes, and because simulations have a folder of their own.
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
    const bool is_folder = fs::is_directory(path, error) && !fs::is_symlink(path, error);
    if (is_folder && std::find(runs.begin(), runs.end(), path) == runs.end()) add_rows(path, rows);
  }
}

void write_listing(const std::vector<ListedRun>& rows, std::ostream& out) {
  size_t name_width = 0, size_width = 0;
  for (const ListedRun& r : rows) {
    name_width = std::max(name_width, r.name.size());
    size_width = std::max(size_width, r.size.size());
  }
  for (const ListedRun& r : rows) {
    out << r.name << std::string(name_width - r.name.size() + 2, ' ')
        << std::string(size_width - r.size.size(), ' ') << r.size << "  " << r.result << "\n";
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
