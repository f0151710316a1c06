#include "trainer/resume.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <filesystem>

#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/io/untrusted.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"
#include "hemiola/unstable/storage/names_file.h"
#include "models/user_items.h"
#include "trainer/early_stopping.h"

namespace hemiola {
namespace {

// True for settings that do not change what the job learns. The data's paths may differ too,
// because the data are compared once they are read.
bool may_differ(std::string_view key) {
  constexpr std::array kSections = {"cluster.", "checkpoint.", "sync."};
  constexpr std::array kKeys = {"job.name",          "train.epochs",   "train.evaluate_every",
                                "train.evaluate_on", "train.save",     "data.train",
                                "data.valid",        "data.test",      "data.train_labels",
                                "data.test_labels",  "data.analogies", "data.similarity",
                                "data.cache",        "data.memory_mb", "model.l2",
                                "data.vocab",        "train.time"};
  return std::ranges::any_of(kSections, [&](std::string_view s) { return key.starts_with(s); }) ||
         std::ranges::contains(kKeys, key);
}

[[noreturn]] void throw_setting_mismatch(const std::string& key, const std::string& saved,
                                         const std::string& current) {
  throw Error(
      fmt::format("the checkpoint was written with {} = {}, but this job has {}; resume with the "
                  "same value, or start without --resume",
                  key, saved.empty() ? "\"\"" : saved, current.empty() ? "\"\"" : current),
      ErrorCode::incompatible);
}

void require_same_choices(const Manifest& manifest, const Job& job, const LoadedTask& loaded) {
  std::string needed;
  for (const auto& [key, value] : loaded.chosen_settings) {
    const auto saved = manifest.settings.find(key);
    if (saved == manifest.settings.end() || saved->second == "auto") continue;
    if (!job.engine.same_value(key, saved->second, value))
      needed += " " + key + "=" + saved->second;
  }
  if (needed.empty()) return;
  throw Error(fmt::format("the checkpoint's settings differ from those chosen for these data; "
                          "resume with{}, or start without --resume",
                          needed),
              ErrorCode::incompatible);
}

// The folder for the model of the run that has written `checkpoint`, or an empty string if that run
// is unknown. With checkpoint.dir the checkpoint is outside its run's folder, which may then be
// `own_folder`.
std::string model_of_same_run(const std::string& checkpoint, const std::string& own_folder) {
  const std::string checkpoints = folder_of(checkpoint);
  for (const std::string& run : {folder_of(checkpoints), own_folder}) {
    std::error_code error;
    const bool has_written = std::filesystem::equivalent(run + "/checkpoints", checkpoints, error);
    if (has_written && !is_link(run + "/model")) return run + "/model";
  }
  return "";
}

// Whether the run that has written `checkpoint` had a fixed number of epochs.
bool had_fixed_epochs(const Manifest& checkpoint) {
  const auto epochs = checkpoint.settings.find("train.epochs");
  return epochs != checkpoint.settings.end() && epochs->second != "0";
}

}  // namespace

void require_compatible(const Manifest& manifest, const Job& job) {
  if (manifest.sequence == 0) {
    if (manifest.model == job.model_name) return;
    throw Error(fmt::format("a saved model of kind {} cannot initialise a model of kind {}",
                            manifest.model, job.model_name),
                ErrorCode::incompatible);
  }
  if (manifest.model != job.model_name)
    throw_setting_mismatch("model.kind", manifest.model, job.model_name);
  for (const auto& [key, value] : job.engine.values()) {
    const auto saved = manifest.settings.find(key);
    if (may_differ(key) || saved == manifest.settings.end()) continue;
    if (job.engine.same_value(key, saved->second, value)) continue;
    if (value == "auto" && job.model->chooses_from_data(key)) continue;
    throw_setting_mismatch(key, saved->second, value);
  }
}

ResumeChoice choose_how_to_resume(const Manifest& checkpoint, bool other_data, const Job& job,
                                  const LoadedTask& loaded, const TrainingPlan& plan) {
  require_same_choices(checkpoint, job, loaded);
  require_same_classes(checkpoint.facts, loaded);
  const bool has_stopped_improving =
      plan.stops_early && early_stopping_of(checkpoint.epochs).should_stop;
  // The model of the best epoch no longer exists, and further epochs would not improve on it.
  if (has_stopped_improving && !other_data && had_fixed_epochs(checkpoint)) {
    throw Error(fmt::format("the run had a fixed number of epochs, and has already stopped "
                            "improving; set train.epochs to more than {} to continue it",
                            checkpoint.epoch()),
                ErrorCode::incompatible);
  }
  const bool complete = checkpoint.epoch() >= plan.epochs || has_stopped_improving;
  // Early stopping starts over on other data, because the best epoch may then be a different one.
  ResumeChoice choice{.start_over = other_data && (complete || plan.stops_early)};
  if (complete) {
    choice.note = other_data ? "the run was complete, so its epochs begin again on these data"
                             : "the run is complete; increase train.epochs to continue it";
  }
  return choice;
}

InheritedState read_inherited_state(const Model& model, const std::string& checkpoint,
                                    const std::string& own_folder) {
  if (checkpoint.empty()) return {};
  std::string path = checkpoint;
  if (!is_there(path)) {  // use a later checkpoint instead, which has the same rows
    const auto later = newest_good(folder_of(path), [](const std::string&) {});
    if (!later) return {};
    path = later->path;
  }
  const Manifest manifest = read_manifest(path);
  InheritedState inherited{.facts = manifest.facts, .settings = manifest.settings};
  inherited.model_folder =
      manifest.sequence == 0 ? path : model_of_same_run(checkpoint, own_folder);
  if (model.inherits_pairs()) inherited.pairs = read_earlier_pairs(inherited.model_folder);
  for (const StoredTable& table : manifest.tables) {
    const Dictionary names = read_names(path, table);
    Dictionary& row_names = inherited.names.emplace_back();
    uint32_t row = 0;
    for (const RowKind& kind : table.kinds) {
      for (const uint32_t end = row + kind.rows; row < end && row < names.size(); ++row) {
        if (!kind.name.empty()) row_names.add(names.name(row));
      }
    }
  }
  return inherited;
}

}  // namespace hemiola
