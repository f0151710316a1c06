#include "cli/runs.h"

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <map>
#include <optional>
#include <ostream>
#include <sstream>

#include "hemiola/core/check.h"
#include "hemiola/core/text/human.h"
#include "hemiola/io/file_store.h"
#include "hemiola/io/untrusted.h"
#include "hemiola/report/json_text.h"
#include "hemiola/storage/run_folder.h"

namespace hemiola {
namespace {

namespace fs = std::filesystem;

constexpr const char* kRuns = "runs";
constexpr const char* kPacked = ".packed";  // as data.cache has it, unless it is named

struct Row {
  std::string name, size, result;
};

using Numbers = std::map<std::string, double>;

// None: the text is damaged.
std::optional<Numbers> numbers_of(const std::string& text) {
  try {
    return numbers_in_json(text, "");
  } catch (const Error&) {
    return {};
  }
}

struct Generation {
  Numbers numbers;       // empty: there is none
  bool damaged = false;  // a line before it, or behind it, cannot be read
};

// The last that can be read of so many lines of metrics.jsonl; 0: of all.
Generation last_epoch(const std::string& run, double lines) {
  const auto for_lines = [&](const auto& use) {
    std::istringstream file(read_regular_file(run + "/metrics.jsonl"));
    std::string line;
    for (double n = 0; (n < lines || lines == 0) && std::getline(file, line); ++n) use(line);
  };
  std::string text;
  for_lines([&](const std::string& line) { text = line; });
  const auto fits = [](const auto& n) { return n && n->contains("epoch") && n->contains("loss"); };
  Generation epoch;
  if (text.empty()) return epoch;
  if (const auto numbers = numbers_of(text); fits(numbers)) return {*numbers};
  epoch.damaged = true;
  for_lines([&](const std::string& line) {
    if (const auto numbers = numbers_of(line); fits(numbers)) epoch.numbers = *numbers;
  });
  return epoch;
}

// The epoch whose model was kept, or else the last one: "epoch 4: loss 0.83, rmse 0.924".
std::string result_epoch(const std::string& run) {
  const Numbers summary = numbers_of(read_regular_file(run + "/summary.json")).value_or(Numbers());
  const auto kept = summary.find("final/epoch");
  const auto [numbers, damaged] = last_epoch(run, kept == summary.end() ? 0 : kept->second);
  const std::string note = damaged ? "; a line of metrics.jsonl is damaged" : "";
  if (numbers.empty()) return "no epoch yet" + note;
  std::string text;
  const auto add = [&](const std::string& name, double value) {
    char number[32];
    std::snprintf(number, sizeof number, "%.5g", value);
    text += (text.empty() ? "" : text.ends_with(':') ? " " : ", ") + name + " " + number;
  };
  add("epoch", numbers.at("epoch"));
  text += ":";
  add("loss", numbers.at("loss"));
  constexpr std::string_view kMetrics = "metrics/";
  for (const auto& [name, value] : numbers) {
    if (name.starts_with(kMetrics)) add(name.substr(kMetrics.size()), value);
  }
  return text + note;
}

std::string result_of(const std::string& run) {
  const std::string epoch = result_epoch(run);
  if (is_alive(run)) return "alive, " + epoch;
  return is_there(run + "/summary.json") ? epoch : "stopped, " + epoch;
}

// As commands take it: a/7 for runs/a/7.
std::string name_of(const std::string& run) { return fs::path(run).lexically_relative(kRuns); }

// Those in `folder`, then those in its folders: a job's name may have slashes, and simulations have
// a folder of their own.
void add_rows(const std::string& folder, std::vector<Row>& rows) {
  const std::vector<std::string> runs = runs_in(folder);
  for (const std::string& run : runs) {
    try {
      rows.push_back({name_of(run), human_bytes(size_of_run(run)), result_of(run)});
    } catch (const Error& refusal) {
      rows.push_back({name_of(run), "?", refusal.what()});
    }
  }
  std::error_code error;
  for (const std::string& name : names_in(folder)) {
    if (name == kPacked) continue;
    const std::string path = folder + "/" + name;
    const bool is_folder = fs::is_directory(path, error) && !fs::is_symlink(path, error);
    if (is_folder && std::find(runs.begin(), runs.end(), path) == runs.end()) add_rows(path, rows);
  }
}

void write(const std::vector<Row>& rows, std::ostream& out) {
  size_t names = 0, sizes = 0;
  for (const Row& r : rows) {
    names = std::max(names, r.name.size());
    sizes = std::max(sizes, r.size.size());
  }
  for (const Row& r : rows) {
    out << r.name << std::string(names - r.name.size() + 2, ' ')
        << std::string(sizes - r.size.size(), ' ') << r.size << "  " << r.result << "\n";
  }
}

// A name alone means none of several runs. It means one that lies in the job's folder itself, as
// earlier versions made it.
std::string exactly(const std::string& said) {
  for (const std::string& place : {kRuns + ("/" + said), said}) {
    const std::vector<std::string> runs = runs_in(place);
    std::error_code error;
    if (runs.empty()) continue;
    if (fs::equivalent(runs.back(), place, error)) return runs.back();
    throw Error(said + " may be several runs: name one, for example " +
                (runs[0].starts_with("runs/") ? name_of(runs[0]) : runs[0]));
  }
  throw Error("there is no run " + said);
}

}  // namespace

void runs(const RunsOptions& options, std::ostream& out) {
  const std::string packed = std::string(kRuns) + "/" + kPacked;
  if (options.remove.empty()) {
    std::vector<Row> rows;
    add_rows(kRuns, rows);
    if (const uint64_t bytes = size_of(packed); bytes > 0) {
      rows.push_back({kPacked, human_bytes(bytes), "packed copies of data, made anew when needed"});
    }
    return write(rows, out);
  }
  for (const std::string& said : options.remove) {
    if (said == kPacked && fs::exists(packed)) {
      const uint64_t bytes = size_of(packed);
      fs::remove_all(packed);
      out << "deleted " << packed << ": " << human_bytes(bytes) << "\n";
      continue;
    }
    const std::string run = exactly(said);
    const uint64_t bytes = size_of_run(run);
    RunFolder::remove(run);
    out << "deleted " << run << ": " << human_bytes(bytes) << "\n";
  }
}

}  // namespace hemiola
