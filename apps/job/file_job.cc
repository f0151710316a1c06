#include "job/file_job.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <map>
#include <utility>

#include "data/detection/format_detection.h"
#include "data/files/lines.h"
#include "data/graphs/triples.h"
#include "data/ratings/ratings.h"
#include "data/tabular/table_plan.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/json.h"
#include "hemiola/unstable/core/text/number_text.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/io/untrusted.h"
#include "job/catalogue.h"
#include "models/list.h"

namespace hemiola {
namespace {

namespace fs = std::filesystem;
using Content = DetectedFormat::Content;

struct Preset {
  std::string_view key;
  Written value;
};

// A model for a kind of data, with the settings that it gets unless the user overrides them.
struct Recipe {
  std::string_view kind;  // data.kind
  Content content;
  std::string model;
  std::vector<Preset> settings;
};

// If several recipes fit, the last one is taken.
const std::vector<Recipe>& recipes() {
  static const std::vector<Preset> kNet = {{"model.hidden", "64"}, {"train.optimizer", "adam"}};
  static const std::vector<Recipe> all = {
      {"ratings", Content::ratings, "mf", {{"model.dim", 32}}},
      {"ratings", Content::clicks, "ranking", {}},
      {"triples", Content::triples, "kge", {{"train.evaluate_every", 5}}},
      {"table", Content::table, "dense", kNet},
      {"libsvm", Content::libsvm, "dense", kNet},
      {"libsvm", Content::libsvm, "lasso", {}},
      {"table", Content::table, "lasso", {}},
      {"libsvm", Content::libsvm, "linear", {}},
      {"table", Content::table, "linear", {}},
      {"bow", Content::text, "lda", {}},
      {"text", Content::text, "word2vec", {{"data.words", "plain"}}}};
  return all;
}

// The job name: "ratings" for "data/ratings.csv.gz", "data/ratings/" and "data/ratings/*.csv".
std::string name_of_files(const std::string& list) {
  fs::path path = list.substr(0, list.find(','));
  if (!path.has_filename()) path = path.parent_path();
  if (path.filename().string().find_first_of("*?[") != std::string::npos) {
    path = fs::absolute(path).parent_path();
  }
  fs::path name = fs::absolute(path).lexically_normal().filename();
  for (const char* compressed : {".gz", ".zst", ".bz2"}) {
    if (name.extension() == compressed) name = name.stem();
  }
  return name.stem().string();
}

std::string list_of(const std::vector<std::string>& names) {
  std::string text;
  for (const std::string& name : names) text += (text.empty() ? "" : ", ") + name;
  return text;
}

// Accepted as data.kind only for a data file. The job itself reads clicks as the kind "ratings".
constexpr std::string_view kClicks = "clicks";

std::string requested_kind(const JobText& overrides) {
  if (const std::string kind = overrides.last("data.kind"); !kind.empty()) {
    return kind == kClicks ? "ratings" : kind;
  }
  for (const auto& entry : overrides.entries()) {
    constexpr std::string_view kColumns = "data.columns.";
    if (!entry.key.starts_with(kColumns)) continue;
    const std::string role = entry.key.substr(kColumns.size());
    const auto has_role = [&](std::span<const ColumnRole> roles) {
      return std::any_of(roles.begin(), roles.end(), [&](auto& r) { return r.name == role; });
    };
    const bool table = has_role(table_roles()) || role == kIgnored;
    return has_role(triple_roles()) ? "triples" : table ? "table" : "ratings";
  }
  return "";
}

[[noreturn]] void refuse_unknown_format(const std::string& path) {
  throw Error(path +
              " does not look like ratings, triples, a table, libsvm or text; specify its format "
              "with data.kind and data.columns");
}

Recipe recipe_for(const std::string& path, const JobText& command_line,
                  const DetectedFormat& format) {
  const std::string kind = requested_kind(command_line), model = command_line.last("model.kind");
  const Recipe* best = nullptr;
  for (const Recipe& recipe : recipes()) {
    const bool fits = recipe.content == format.content;
    if (!(kind.empty() ? fits || !model.empty() : recipe.kind == kind)) continue;
    if (!model.empty() && recipe.model != model) continue;
    if (!best || fits) best = &recipe;
  }
  if (best) return *best;
  // A model that a user has registered has no recipe, so it is trained with its own defaults.
  if (const auto other = make_model(model); other && kind.empty()) {
    DataOptions data{.train = path};
    choose_source(data, other->form(), false, false);
    Settings names;
    declare(names, data);
    for (const Recipe& recipe : recipes()) {
      if (recipe.kind == names.find("data.kind").setting->text()) {
        return {recipe.kind, recipe.content, model, {}};
      }
    }
  }
  if (kind.empty() && model.empty()) refuse_unknown_format(path);
  throw Error((kind.empty() ? "model.kind=" + model : "data.kind=" + kind) +
              " needs a job file, but " + path + " is a data file");
}

std::string shell_quoted(const std::string& word) {
  const bool plain = std::all_of(word.begin(), word.end(), [](unsigned char c) {
    return std::isalnum(c) || std::string_view("-_.:/@+,").contains(static_cast<char>(c));
  });
  if (plain && !word.starts_with('-')) return word;
  std::string text = "'";
  for (const char c : word) text += c == '\'' ? "'\\''" : std::string(1, c);
  return text + "'";
}

std::string example_query(const Recipe& recipe, const DetectedFormat& format) {
  if (recipe.model == "lda") return "--topic all";
  if (!std::ranges::contains(recipes(), recipe.model, &Recipe::model)) return "";
  if (recipe.content != format.content || format.sample_values.empty() ||
      format.sample_values[0].empty())
    return "";
  const std::string first = shell_quoted(format.sample_values[0]);
  if (format.content == Content::ratings || format.content == Content::clicks)
    return "--user " + first;
  if (format.content == Content::triples)
    return "--head " + first + " --relation " + shell_quoted(format.sample_values[1]);
  return format.content == Content::text ? "--near " + first : "";
}

std::string describe_data(const std::string& path, const Recipe& recipe,
                          const DetectedFormat& format) {
  if (recipe.kind == "bow") return path + " holds documents\n";
  const bool clicks = recipe.content == Content::clicks;
  std::string text = path + " holds " + (clicks ? "clicks" : std::string(recipe.kind));
  if (recipe.content != format.content) return text + "\n";
  std::vector<std::string> names = format.columns.names;
  if (clicks) names.resize(2);
  // Without a header line, the user needs the positions to check the guess.
  const bool shows_positions = !format.named.empty() && format.columns.header_line == 0;
  for (size_t r = 0; r < names.size() && shows_positions; ++r) {
    const bool is_present = format.columns.positions[r] != Columns::kNone;
    if (is_present) names[r] += " in column " + format.columns.selector_of(r);
  }
  if (!names.empty()) text += ": " + list_of(names);
  if (shows_positions) text += "; set data.columns to use other columns";
  if (!format.why_not_ratings.empty()) {
    const std::string name = format.columns.selector_of(2);
    text += (format.columns.header_line > 0 ? "; " : "; column ") + name + " " +
            format.why_not_ratings + "; set data.columns.rating=" + shell_quoted(name) +
            " to read it as ratings";
  }
  if (format.ambiguous) {
    text += fmt::format("; set data.kind={0} to read it as {0}",
                        format.content == Content::triples ? "ratings" : "triples");
  }
  return text + "\n";
}

std::string describe_data(const std::string& path, const TablePlan& table,
                          const DetectedFormat& format) {
  const std::string other = format.columns.count == 2 ? "clicks" : "ratings";
  return path + " holds a table; predicting " + table.text() +
         "; set data.columns.label to predict another column" +
         (format.ambiguous ? ", or data.kind=" + other + " to read it as " + other + "\n" : "\n");
}

bool is_text(const TableColumn& column) { return column.kind == TableColumn::Kind::text; }

double round_to_one_digit(double value) {
  double rounded = value;
  parse_all(fmt::format("{:.0e}", value), rounded);
  return rounded;
}

ColumnNames requested_columns(const JobText& overrides, std::span<const ColumnRole> roles) {
  ColumnNames requested;
  for (const ColumnRole& role : roles) {
    const std::string column = overrides.last("data.columns." + std::string(role.name));
    if (!column.empty()) requested[std::string(role.name)] = {column};
  }
  return requested;
}

DetectedFormat detect_format_with_hints(const std::string& path, const JobText& command_line) {
  const DetectedFormat format = detect_file_format(path);
  if (requested_kind(command_line) != "ratings") return format;
  return detect_ratings_format(path, format, requested_columns(command_line, rating_roles()),
                               command_line.last("data.kind") == kClicks);
}

// The shell expands `parts/*.csv` to several words. Removes the words that are files from
// `overrides`, and returns them as the continuation of a list: ",parts/2.csv,parts/3.csv".
std::string take_further_files(std::vector<std::string>& overrides) {
  const auto is_file = [](const std::string& word) {
    // A path may contain `=` too, as in `year=2024/1.csv`.
    const bool may_be_path = word.find('=') == word.npos || word.find('/') != word.npos;
    std::error_code ignored;
    return may_be_path && fs::exists(word, ignored);
  };
  std::string list;
  std::string_view previous;
  for (const std::string& word : overrides) {
    if (is_file(word)) {
      if (previous.starts_with("data.test=") || previous.starts_with("data.valid=")) {
        throw Error(
            fmt::format("it is unclear whether {} belongs to {}; separate the files of a "
                        "setting with commas, and put training files before the settings",
                        word, previous));
      }
      list += "," + word;
    }
    previous = word;
  }
  std::erase_if(overrides, is_file);
  return list;
}

// Whether the line is a section header such as `[data]`, and not a line of JSON or of prose.
bool is_section_header(std::string_view line) {
  line = line.substr(0, line.find('#'));
  line = line.substr(0, line.find_last_not_of(" \t\r") + 1);
  return line.size() > 2 && line.starts_with('[') && line.ends_with(']') &&
         line.find_first_not_of("abcdefghijklmnopqrstuvwxyz_.", 1) == line.size() - 1;
}

}  // namespace

bool is_job_file(const std::string& path) {
  if (path.ends_with(".toml")) return true;
  const std::string first = listed_files(path)[0];
  std::error_code ignored;
  if (fs::is_fifo(first, ignored)) {
    throw Error(first + " is a pipe, but data are read more than once; write them to a file");
  }
  Chunks file(first);
  std::string_view head = file.head();
  while (!head.empty()) {
    const std::string_view line = head.substr(0, head.find('\n'));
    const size_t at = line.find_first_not_of(" \t\r");
    if (at != line.npos && line[at] != '#') {
      return is_section_header(line.substr(at));
    }
    head.remove_prefix(std::min(head.size(), line.size() + 1));
  }
  return false;
}

FileJob job_for_file(std::string path, std::vector<std::string> overrides) {
  path += take_further_files(overrides);
  const JobText command_line(overrides);
  const DetectedFormat format = detect_format_with_hints(path, command_line);
  Recipe recipe = recipe_for(path, command_line, format);
  FileJob job;
  std::optional<TablePlan> table;
  if (recipe.kind == "table") {
    ColumnNames requested = requested_columns(command_line, table_roles());
    if (const std::string list = command_line.last("data.columns." + std::string(kIgnored));
        !list.empty()) {
      requested[kIgnored] = {list};
    }
    const bool linear = command_line.last("model.kind") == "linear" || recipe.model == "lasso";
    table = plan_table(path, requested, linear ? TableUse::linear : TableUse::net);
    if (command_line.last("model.kind").empty()) {
      const char* model = table->classes > 2 ? "model.kind=dense" : "model.kind=linear";
      recipe = recipe_for(path, JobText({"data.kind=table", model}), format);
    }
  }
  job.description =
      table ? describe_data(path, *table, format) : describe_data(path, recipe, format);
  std::vector<std::string> left_out;
  (void)listed_files(path, &left_out);
  if (!left_out.empty()) job.description += "ignoring " + list_of(left_out) + "\n";
  job.example_predict_options = example_query(recipe, format);
  // Paths are made absolute, so that the saved job file finds the data.
  const std::string working_folder = fs::current_path().string();
  const auto add = [&](std::string_view key, Written value) {
    job.text.add({std::string(key), std::move(value), true, path, working_folder, true});
  };
  add("job.name", name_of_files(path));
  add("data.kind", std::string(recipe.kind));
  add("data.train", path);
  add("model.kind", std::string(recipe.model));
  if (recipe.model == "linear") {
    const bool classes = table ? table->classes == 2 : format.two_classes;
    add("model.loss", std::string(classes ? "logistic" : "squared"));
    // Rare features carry little evidence, so each weight gets a normal prior, which is an L2
    // penalty inversely proportional to the number of lines.
    const double lines = table ? 1.0 + static_cast<double>(table->lines) : 0;
    // Text columns get a weaker penalty, because their signal is spread over many words.
    const bool text = table && std::any_of(table->columns.begin(), table->columns.end(), is_text);
    if (table) add("model.l2", round_to_one_digit((text ? 0.3 : classes ? 10 : 2) / lines));
  }
  for (const Preset& given : recipe.settings) add(given.key, given.value);
  if (recipe.content == format.content) {
    for (const auto& [role, column] : format.named) add("data.columns." + role, column.text);
  }
  for (JobText::Entry entry : command_line.entries()) {
    if (entry.key == "data.kind" && text_of(entry.value) == kClicks) continue;
    entry.folder = working_folder;
    job.text.add(std::move(entry));
  }
  return job;
}

std::string preset_for_files(const std::string& model, const std::string& key) {
  for (const Recipe& recipe : recipes()) {
    for (const Preset& preset : recipe.settings) {
      if (recipe.model == model && preset.key == key) return text_of(preset.value);
    }
  }
  return "";
}

void keep_inferred_settings(const std::string& job_file, JobText& text) {
  if (!is_regular_file(job_file)) return;
  std::map<std::string, bool> guessed;  // by key: whether the winning entry was guessed
  for (const JobText::Entry& entry : text.entries()) guessed[entry.key] = entry.guessed;
  const JobText before = read_job_file(job_file);
  for (JobText::Entry entry : before.entries()) {
    if (!entry.key.starts_with("model.") || !guessed[entry.key]) continue;
    entry.guessed = true;
    text.add(std::move(entry));
  }
}

std::string job_file_text(const Job& job) {
  Job copy = job;
  const std::unique_ptr<Model> model = make_model(job.model_name);
  Settings settings = settings_of(copy, *model);
  // The new model has its default settings. It needs those of the job, because they decide which of
  // its other settings apply.
  for (const NamedSetting& named : job.engine.named()) {
    if (!named.key.starts_with("model.") && !named.key.starts_with("train.")) continue;
    Setting& setting = *settings.find(named.key).setting;
    setting.set(setting.typed(named.text));
  }
  std::string text;
  for (const std::string_view section : kSections) {
    const std::string begin = std::string(section) + ".";
    bool first = true;
    for (const NamedSetting& named : job.engine.named()) {
      if (!named.key.starts_with(begin)) continue;
      const Setting& setting = *settings.find(named.key).setting;
      if (!settings.unmet(setting).empty()) continue;
      if (std::exchange(first, false)) {
        text += (text.empty() ? "[" : "\n[") + std::string(section) + "]\n";
      }
      // A JSON string is also a valid TOML string.
      const Written value = setting.typed(named.text);
      const auto* string = std::get_if<std::string>(&value);
      text += named.key.substr(begin.size()) + " = " +
              (string ? to_text(Json(*string)) : text_of(value)) + "\n";
    }
  }
  return text;
}

}  // namespace hemiola
