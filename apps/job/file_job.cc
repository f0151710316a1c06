#include "job/file_job.h"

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
#include "hemiola/core/check.h"
#include "hemiola/core/text/json.h"
#include "hemiola/io/publish.h"
#include "hemiola/io/untrusted.h"
#include "models/list.h"

namespace hemiola {
namespace {

namespace fs = std::filesystem;
using Holds = DetectedFormat::Holds;

struct Preset {
  std::string_view key;
  Written value;
};

// What is learnt from a kind of data, and how, unless somebody says otherwise.
struct Course {
  std::string_view kind;  // data.kind
  Holds holds;
  std::string model;
  std::vector<Preset> settings;
};

// Of courses that fit, the last one is taken.
const std::vector<Course>& courses() {
  static const std::vector<Preset> kNet = {{"model.hidden", "64"}, {"train.optimizer", "adam"}};
  static const std::vector<Course> all = {
      {"ratings", Holds::ratings, "mf", {{"model.dim", 32}}},
      {"ratings", Holds::clicks, "ranking", {}},
      {"triples", Holds::triples, "kge", {{"train.evaluate_every", 5}}},
      {"table", Holds::table, "dense", kNet},
      {"libsvm", Holds::libsvm, "dense", kNet},
      {"libsvm", Holds::libsvm, "lasso", {}},
      {"table", Holds::table, "lasso", {}},
      {"libsvm", Holds::libsvm, "linear", {}},
      {"table", Holds::table, "linear", {}},
      {"bow", Holds::text, "lda", {}},
      {"text", Holds::text, "word2vec", {{"data.words", "plain"}}}};
  return all;
}

// "ratings" of "data/ratings.csv.gz", "data/ratings/" and "data/ratings/*.csv".
std::string name_of_files(const std::string& list) {
  fs::path path = list.substr(0, list.find(','));
  if (!path.has_filename()) path = path.parent_path();
  if (path.filename().string().find_first_of("*?[") != std::string::npos) {
    path = fs::absolute(path).parent_path();
  }
  fs::path name = fs::absolute(path).lexically_normal().filename();
  for (const char* packed : {".gz", ".zst", ".bz2"}) {
    if (name.extension() == packed) name = name.stem();
  }
  return name.stem().string();
}

std::string list_of(const std::vector<std::string>& names) {
  std::string text;
  for (const std::string& name : names) text += (text.empty() ? "" : ", ") + name;
  return text;
}

// No data.kind of a job, which has them as ratings.
constexpr std::string_view kClicks = "clicks";

// The kind of data that the command line asks for; empty: none.
std::string kind_asked(const JobText& overrides) {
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

[[noreturn]] void refuse(const std::string& path) {
  throw Error(path +
              " holds neither ratings, triples, a table, libsvm nor text, as far as its first "
              "lines tell; if it does, say so with data.kind and data.columns");
}

Course course_for(const std::string& path, const JobText& typed, const DetectedFormat& look) {
  const std::string kind = kind_asked(typed), model = typed.last("model.kind");
  const Course* best = nullptr;
  for (const Course& course : courses()) {
    const bool fits = course.holds == look.holds;
    if (!(kind.empty() ? fits || !model.empty() : course.kind == kind)) continue;
    if (!model.empty() && course.model != model) continue;
    if (!best || fits) best = &course;
  }
  if (best) return *best;
  // A model of another program has no course: it learns from what the file holds, as it is set.
  if (const auto other = make_model(model); other && kind.empty()) {
    DataOptions data{.train = path};
    choose_source(data, other->form(), false, false);
    Settings names;
    declare(names, data);
    for (const Course& course : courses()) {
      if (course.kind == names.find("data.kind").setting->text()) {
        return {course.kind, course.holds, model, {}};
      }
    }
  }
  if (kind.empty() && model.empty()) refuse(path);
  throw Error((kind.empty() ? "model.kind=" + model : "data.kind=" + kind) +
              " needs a job file, but " + path + " is none");
}

std::string quoted(const std::string& word) {
  const bool plain = std::all_of(word.begin(), word.end(), [](unsigned char c) {
    return std::isalnum(c) ||
           std::string_view("-_.:/@+,").find(static_cast<char>(c)) != std::string_view::npos;
  });
  if (plain && !word.starts_with('-')) return word;
  std::string text = "'";
  for (const char c : word) text += c == '\'' ? "'\\''" : std::string(1, c);
  return text + "'";
}

// Something that the finished model can be asked.
std::string question_for(const Course& course, const DetectedFormat& look) {
  if (course.model == "lda") return "--topic all";
  if (std::ranges::find(courses(), course.model, &Course::model) == courses().end()) return "";
  if (course.holds != look.holds || look.first.empty() || look.first[0].empty()) return "";
  const std::string first = quoted(look.first[0]);
  if (look.holds == Holds::ratings || look.holds == Holds::clicks) return "--user " + first;
  if (look.holds == Holds::triples)
    return "--head " + first + " --relation " + quoted(look.first[1]);
  return look.holds == Holds::text ? "--near " + first : "";
}

std::string said_of(const std::string& path, const Course& course, const DetectedFormat& look) {
  if (course.kind == "bow") return path + " holds documents\n";
  const bool clicks = course.holds == Holds::clicks;
  std::string text = path + " holds " + (clicks ? "clicks" : std::string(course.kind));
  if (course.holds != look.holds) return text + "\n";
  std::vector<std::string> names = look.columns.names;
  if (clicks) names.resize(2);
  // No heading says which columns these are.
  const bool told = !look.named.empty() && look.columns.heading == 0;
  for (size_t r = 0; r < names.size() && told; ++r) {
    const bool there = look.columns.places[r] != Columns::kNone;
    if (there) names[r] += " in column " + look.columns.called(r);
  }
  if (!names.empty()) text += ": " + list_of(names);
  if (told) text += "; data.columns names others";
  if (!look.no_ratings.empty()) {
    const std::string name = look.columns.called(2);
    text += (look.columns.heading > 0 ? "; " : "; column ") + name + " " + look.no_ratings +
            ", data.columns.rating=" + quoted(name) + " reads it as ratings";
  }
  if (look.ambiguous) {
    text += std::string("; data.kind=") + (look.holds == Holds::triples ? "ratings" : "triples") +
            " reads it otherwise";
  }
  return text + "\n";
}

std::string said_of(const std::string& path, const TablePlan& table, const DetectedFormat& look) {
  const std::string other = look.columns.count == 2 ? "clicks" : "ratings";
  return path + " holds a table; learns " + table.text() +
         "; data.columns.label names another column" +
         (look.ambiguous ? ", data.kind=" + other + " reads it otherwise\n" : "\n");
}

bool is_text(const TableColumn& column) { return column.kind == TableColumn::Kind::text; }

double one_digit(double value) {
  char text[32];
  std::snprintf(text, sizeof text, "%.0e", value);
  return std::strtod(text, nullptr);
}

ColumnNames columns_asked(const JobText& overrides, std::span<const ColumnRole> roles) {
  ColumnNames asked;
  for (const ColumnRole& role : roles) {
    const std::string column = overrides.last("data.columns." + std::string(role.name));
    if (!column.empty()) asked[std::string(role.name)] = {column};
  }
  return asked;
}

DetectedFormat look_as_asked(const std::string& path, const JobText& typed) {
  const DetectedFormat look = look_at(path);
  if (kind_asked(typed) != "ratings") return look;
  return detect_ratings_format(path, look, columns_asked(typed, rating_roles()),
                               typed.last("data.kind") == kClicks);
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
      // `[{` begins a list of JSON.
      return line[at] == '[' && at + 1 < line.size() && std::isalpha(line[at + 1]);
    }
    head.remove_prefix(std::min(head.size(), line.size() + 1));
  }
  return false;
}

FileJob job_for_file(std::string path, std::vector<std::string> overrides) {
  // A shell makes several words of `parts/*.csv`.
  const auto is_file = [](const std::string& word) {
    return word.find('=') == word.npos && fs::exists(word);
  };
  for (const std::string& word : overrides) path += is_file(word) ? "," + word : "";
  std::erase_if(overrides, is_file);
  const JobText typed(overrides);
  const DetectedFormat look = look_as_asked(path, typed);
  Course course = course_for(path, typed, look);
  FileJob job;
  std::optional<TablePlan> table;
  if (course.kind == "table") {
    ColumnNames asked = columns_asked(typed, table_roles());
    if (const std::string list = typed.last("data.columns." + std::string(kIgnored));
        !list.empty()) {
      asked[kIgnored] = {list};
    }
    const bool linear = typed.last("model.kind") == "linear" || course.model == "lasso";
    table = plan_table(path, asked, linear ? TableUse::linear : TableUse::net);
    if (typed.last("model.kind").empty()) {
      // A linear model tells two classes.
      const char* model = table->classes > 2 ? "model.kind=dense" : "model.kind=linear";
      course = course_for(path, JobText({"data.kind=table", model}), look);
    }
  }
  job.said = table ? said_of(path, *table, look) : said_of(path, course, look);
  std::vector<std::string> left_out;
  (void)listed_files(path, &left_out);
  if (!left_out.empty()) job.said += "leaves out " + list_of(left_out) + "\n";
  job.question = question_for(course, look);
  // Absolute paths, so that the job file that is written finds the data.
  const std::string here = fs::current_path().string();
  const auto add = [&](std::string_view key, Written value) {
    job.text.add({std::string(key), std::move(value), true, path, here, true});
  };
  add("job.name", name_of_files(path));
  add("data.kind", std::string(course.kind));
  add("data.train", path);
  add("model.kind", std::string(course.model));
  if (course.model == "linear") {
    const bool classes = table ? table->classes == 2 : look.two_classes;
    add("model.loss", std::string(classes ? "logistic" : "squared"));
    // Words that are rare say little: each weight has a normal prior, as in most such programs.
    const double lines = table ? 1.0 + static_cast<double>(table->lines) : 0;
    // A text has many words, and each of them says something.
    const bool text = table && std::any_of(table->columns.begin(), table->columns.end(), is_text);
    if (table) add("model.l2", one_digit((text ? 0.3 : classes ? 10 : 2) / lines));
  }
  for (const Preset& given : course.settings) add(given.key, given.value);
  if (course.holds == look.holds) {
    for (const auto& [role, column] : look.named) add("data.columns." + role, column.text);
  }
  for (JobText::Entry entry : typed.entries()) {
    if (entry.key == "data.kind" && text_of(entry.value) == kClicks) continue;
    entry.folder = here;
    job.text.add(std::move(entry));
  }
  return job;
}

std::string preset_for_files(const std::string& model, const std::string& key) {
  for (const Course& course : courses()) {
    for (const Preset& preset : course.settings) {
      if (course.model == model && preset.key == key) return text_of(preset.value);
    }
  }
  return "";
}

void keep_guesses(const std::string& job_file, JobText& text) {
  if (!is_regular_file(job_file)) return;
  std::map<std::string, bool> guessed;  // by key: the last word is the program's
  for (const JobText::Entry& entry : text.entries()) guessed[entry.key] = entry.guessed;
  const JobText before = read_job_file(job_file);
  for (JobText::Entry entry : before.entries()) {
    if (!entry.key.starts_with("model.") || !guessed[entry.key]) continue;
    entry.guessed = true;
    text.add(std::move(entry));
  }
}

void write_job_file(const std::string& path, const Job& job) {
  std::error_code error;
  fs::create_directories(folder_of(path), error);
  const std::string text = job_file_text(job);
  Publisher file(path);
  file.write(text.data(), text.size());
  file.commit();
}

std::string job_file_text(const Job& job) {
  Job copy = job;
  const std::unique_ptr<Model> model = make_model(job.model_name);
  Settings settings = settings_of(copy, *model);
  std::string text;
  for (const char* section : {"job", "data", "model", "train", "sync", "cluster", "checkpoint"}) {
    const std::string begin = std::string(section) + ".";
    bool first = true;
    for (const NamedSetting& named : job.engine.named()) {
      if (!named.key.starts_with(begin)) continue;
      const Setting& setting = *settings.find(named.key).setting;
      if (!settings.unmet(setting).empty()) continue;
      if (std::exchange(first, false)) {
        text += (text.empty() ? "[" : "\n[") + std::string(section) + "]\n";
      }
      // A string of JSON is one of TOML.
      const Written value = setting.typed(named.text);
      const auto* string = std::get_if<std::string>(&value);
      text += named.key.substr(begin.size()) + " = " +
              (string ? to_text(Json(*string)) : text_of(value)) + "\n";
    }
  }
  return text;
}

}  // namespace hemiola
