#include "job/job.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <set>

#include "data/files/source.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/written_settings.h"
#include "job/catalogue.h"
#include "job/job_text.h"
#include "models/list.h"

namespace hemiola {
namespace {

void declare(Settings& s, TrainOptions& o) {
  s.add("train.epochs", o.epochs,
        "passes over the training data; 0: the model's default, which for most is to stop when the "
        "held-out metric no longer improves, and to keep the best model")
      .from(0, 1e6);
  s.add("train.evaluate_every", o.evaluate_every,
        "epochs between two evaluations; 0: only the last epoch")
      .from(0, 1e6);
  s.add("train.save", o.save, "save the model in the run's folder");
  s.add("train.scaling", o.scaling, {{"auto", true}, {"none", false}},
        "adapt batch size and learning rate to the number of workers; none: use them as set");
}

void declare_model_kind(Settings& s, Job& job) {
  Words<std::string> models;
  // Static, because Words only refers to its texts. No model is registered after the first job.
  static const std::vector<std::string> names = model_names();
  for (const std::string& name : names) models.emplace_back(name, name);
  s.add("model.kind", job.model_name, models, "the model to train");
}

std::string key_and_value(const Setting& s) { return s.key() + " is \"" + s.text() + "\""; }

Parallelism parallelism_of(const Job& job) {
  const EngineSettings& engine = job.engine;
  // Steps are scaled as for a single worker when all workers see each other's changes at once
  // (shared memory), or when no two of them ever change the same rows (rotation).
  const bool like_one_worker = engine.shares_memory() || engine.rotates();
  return {
      .workers = like_one_worker ? 1 : engine.nodes() * (engine.merges() ? 1 : engine.workers()),
      .averages = engine.averages(),
      .merges = engine.merges(),
      .outer = engine.has_outer_optimizer(),
      .rotating_nodes = engine.rotates() ? engine.nodes() : 1,
      .scales = job.train.scaling};
}

void complete(Settings& settings, Model& model, Job& job, Avoided avoided) {
  const Setting &kind = *settings.find("data.kind").setting,
                &generator = *settings.find("data.generator").setting;
  const bool generated = job.data.kind == DataOptions::Kind::synthetic;
  if (!model.learns_from(job.data)) {
    throw Error("model.kind = \"" + job.model_name + "\" learns from " + name_of(model.form()) +
                ", but " +
                key_and_value(generated && can_be_generated(model.form()) ? generator : kind));
  }
  model.complete(job.data);
  if (!generated && job.data.train.empty()) {
    throw Error("`data.train` is missing: " + key_and_value(kind) +
                ", which needs a file to train on");
  }
  job.engine.complete({.name = "model.kind = \"" + job.model_name + "\"",
                       .can_average = model.can_average(),
                       .is_dense = model.is_dense(),
                       .has_partitions = model.rotates() && avoided != Avoided::rotation,
                       .gains_from_intents = model.gains_from_intents(),
                       .needs_exact_sums = model.is_exact(),
                       .replicas_fit = avoided != Avoided::replicas});
  model.check(parallelism_of(job));
  if (job.train.epochs == 0) job.train.epochs = model.default_epochs();
  // Some models plan ahead, as the lasso does with its penalty, so they must know this number.
  if (job.train.epochs == 0 && job.train.evaluate_every == 0) {
    job.train.epochs = kEpochsWithoutEvaluation;
  }
}

std::string non_default_settings_text(Settings& settings, const Job& job) {
  Job defaults;
  const auto model = make_model(job.model_name);
  // A model's defaults depend on the kind of data.
  defaults.data = {.kind = job.data.kind, .generator = job.data.generator};
  Settings default_settings = settings_of(defaults, *model);
  defaults.data.kind = DataOptions().kind, defaults.data.generator = DataOptions().generator;
  return effective_settings_text(settings, [&](const Setting& s) {
    const auto is_written = [&](const NamedSetting& n) { return s.entry_of(n.key).has_value(); };
    const Setting* same = default_settings.find(s.key()).setting;
    return std::ranges::any_of(job.engine.named(), is_written) &&
           (!same || same->values() != s.values());
  });
}

bool is_on_command_line(const WrittenSettings& written, std::string_view key) {
  const WrittenSetting* entry = written.find(key);
  return entry && !entry->typed;
}

// Whether the entry comes from the job file and was meant for another model, scheme or kind of data
// than the command line has chosen. `condition` begins with the key that the entry depends on.
bool is_superseded(const WrittenSettings& written, const WrittenSetting& entry,
                   const std::string& condition) {
  const std::string deciding_key = condition.substr(0, condition.find(' '));
  return entry.typed && std::ranges::any_of(written.entries(), [&](const WrittenSetting& other) {
           return !other.typed &&
                  (other.key == deciding_key || other.key == "model.kind" ||
                   (other.key.starts_with("data.") && deciding_key.starts_with("data.")));
         });
}

// Throws for unknown keys, and for settings that have no effect on this job unless they only repeat
// the default.
void refuse_unused(const WrittenSettings& written, Settings& settings, const Job& job) {
  for (const WrittenSetting& entry : written.entries()) {
    const Settings::Found found = settings.find(entry.key);
    std::string condition = found.setting ? settings.unmet(*found.setting) : "";
    if (found.setting && condition.empty()) continue;
    std::set<std::string> models;
    std::vector<std::string_view> keys;
    bool is_default = text_of(entry.value) == "auto";
    for (const KnownSetting& known : known_settings()) {
      keys.push_back(known.setting.key());
      if (!known.setting.entry_of(entry.key)) continue;
      models.insert(known.models.begin(), known.models.end());
      is_default = is_default || known.default_text == text_of(entry.value);
      if (condition.empty()) condition = settings.unmet(known.setting);
    }
    if (models.empty()) refuse_unknown_key(entry, keys);
    if (is_default) continue;
    if (!models.contains(job.model_name)) {
      condition = fmt::format("model.kind = {}, not \"{}\"",
                              words_text({models.begin(), models.end()}), job.model_name);
    }
    if (!is_superseded(written, entry, condition)) refuse_without_effect(entry, condition);
  }
}

}  // namespace

Settings settings_of(Job& job, Model& model) {
  Settings s;
  job.engine.declare(s);
  declare(s, job.data);
  declare_model_kind(s, job);
  model.declare(s, job.data);
  declare(s, job.train);
  std::ranges::stable_sort(s.all(), {}, [](const Setting& one) { return section_index(one); });
  return s;
}

Job make_job(const JobText& text, Avoided avoided) {
  const WrittenSettings written(text.entries());
  Job job;
  // Read the model and the kind of data first, because they decide which other settings exist.
  Settings choices;
  declare(choices, job.data);
  declare_model_kind(choices, job);
  written.apply(choices);
  const std::shared_ptr<Model> model = make_model(job.model_name);
  choose_source(job.data, model->form(), written.find("data.kind") != nullptr,
                written.find("data.generator") != nullptr);
  job.train.evaluate_every = model->default_evaluate_every();
  Settings settings = settings_of(job, *model);
  job.engine.apply(written, settings);
  // data.source says where to get the job file's data, which does not apply to other data.
  if (is_on_command_line(written, "data.train") && !is_on_command_line(written, "data.source")) {
    job.data.source.clear();
  }
  const std::string folder =
      std::filesystem::path("runs/" + job.engine.name()).lexically_normal().string();
  if (!folder.starts_with("runs/") || folder == "runs/") {
    throw Error(
        "job.name = \"" + job.engine.name() +
        "\" does not name a folder in runs/; use another name, or choose a folder with --out");
  }
  complete(settings, *model, job, avoided);
  refuse_unused(written, settings, job);
  job.engine.record_values(settings);
  job.effective_settings = effective_settings_text(settings, [](const Setting&) { return true; });
  job.non_default_settings = non_default_settings_text(settings, job);
  job.model = model;
  return job;
}

Job without(Avoided avoided, const Job& job) {
  JobText text;
  for (const NamedSetting& s : job.engine.named()) text.add({s.key, s.text, false, s.where, ""});
  Job result = job;
  result.engine = make_job(text, avoided).engine;
  return result;
}

std::string data_settings(const Job& job) {
  std::string text;
  for (const auto& [key, value] : job.engine.values()) {
    const bool affects_data =
        key.starts_with("data.") || key == "model.kind" || key == "model.loss";
    if (affects_data && key != "data.cache" && key != "data.memory_mb")
      text += key + " = " + value + "\n";
  }
  return text;
}

void require_separate_evaluation_files(const DataOptions& data) try {
  if (data.train.empty() || (data.test.empty() && data.valid.empty())) return;
  std::error_code ignored;
  const auto canonical_paths = [&](const std::vector<std::string>& files) {
    std::set<std::filesystem::path> paths;
    for (const std::string& file : files) {
      paths.insert(std::filesystem::weakly_canonical(file, ignored));
    }
    return paths;
  };
  const auto training = canonical_paths(listed_files(data.train));
  for (const auto& [key, list] : {std::pair("data.test", data.test), {"data.valid", data.valid}}) {
    if (list.empty()) continue;
    const std::vector<std::string> files = listed_files(list);
    // Evaluating on all of the training data is deliberate.
    if (std::ranges::includes(canonical_paths(files), training)) continue;
    for (const std::string& file : files) {
      if (!training.contains(std::filesystem::weakly_canonical(file, ignored))) continue;
      throw Error(
          fmt::format("{} in {} is also one of the training files in {}; move it elsewhere, or "
                      "list only the training files",
                      file, key, data.train));
    }
  }
} catch (const MissingFile&) {
  return;  // the reader reports it, unless this node has fetched the parsed data from another
}

LoadedTask load_task(const Job& job, const Runner& run, CacheOptions cache,
                     InheritedState inherited) try {
  require_separate_evaluation_files(job.data);
  cache.folder = job.data.cache;
  // Nodes on the same machine share one cache file, so caching already pays for smaller inputs.
  if (job.engine.nodes() > 1) cache.min_bytes = std::min(cache.min_bytes, uint64_t{4} << 20);
  cache.settings = data_settings(job);
  cache.memory = uint64_t{job.data.memory_mb} << 20;
  return job.model->load(
      job.data,
      {job.engine.seed(), job.engine.nodes() * job.engine.workers(), parallelism_of(job),
       job.train.epochs, std::move(cache), std::move(inherited)},
      run);
} catch (const MissingFile& missing) {
  if (job.data.source.empty()) throw;
  throw Error(missing.what() + ("; get it from " + job.data.source));
}

}  // namespace hemiola
