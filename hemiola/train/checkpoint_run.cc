#include "hemiola/train/checkpoint_run.h"

#include <filesystem>
#include <utility>

#include "hemiola/cluster/block_scheduler.h"
#include "hemiola/core/check.h"
#include "hemiola/io/publish.h"
#include "hemiola/io/untrusted.h"
#include "hemiola/report/early_stopping.h"
#include "hemiola/train/report.h"
#include "hemiola/train/run_settings.h"

namespace hemiola {
namespace {

std::vector<CheckpointPlace> places_for(const Job& job, const Flags& flags,
                                        const std::string& from) {
  if (!from.empty()) return checkpoints_meant(from);
  auto places = checkpoints_in(checkpoint_folder(job, flags));
  return places.empty() ? checkpoints_meant(flags.out) : places;
}

bool is_saved_model(const std::string& folder) {
  return is_there(folder + "/" + std::string(kManifestFile)) && read_manifest(folder).sequence == 0;
}

// A warm start: the run takes only the rows of a saved model and begins with its first epoch, so
// its settings may differ as long as the rows have the same length.
ResumeFlags start_from_model(const Job& job, const std::string& folder, Progress& progress) {
  const Manifest manifest = read_manifest(folder);
  if (manifest.model != job.model_name) {
    throw Error(folder + " holds a model of kind " + manifest.model + ", from which one of kind " +
                job.model_name + " cannot start");
  }
  verify(folder, manifest);
  progress.text("starts from the model in " + folder + "\n");
  return {.path = folder, .planned_workers = job.cluster.nodes * job.cluster.workers};
}

}  // namespace

JobData data_of(const LoadedTask& loaded) {
  JobData data{{}, loaded.digest};
  const auto kinds = loaded.task->row_kinds();
  for (const TableSpec& spec : loaded.task->tables()) {
    const size_t t = data.tables.size();
    data.tables.push_back({spec, t < kinds.size() ? kinds[t] : std::vector<RowKind>(),
                           loaded.row_names(TableId{static_cast<uint32_t>(t)})});
  }
  return data;
}

Manifest manifest_for(const Job& job, const LoadedTask& loaded) {
  Manifest about;
  about.job = job.name;
  about.model = job.model_name;
  for (const auto& [key, value] : job.values) {
    if (!key.starts_with("cluster.")) about.settings[key] = value;
  }
  for (const auto& [key, value] : loaded.chosen_settings) about.settings[key] = value;
  about.facts = loaded.task->facts();
  about.facts.insert(loaded.facts.begin(), loaded.facts.end());
  return about;
}

std::string checkpoint_folder(const Job& job, const Flags& flags) {
  const std::string& shared = job.checkpoint.folder;
  if (shared.empty()) return flags.out + "/checkpoints";
  return flags.mark.empty() ? shared : shared + "/" + job.name + "-" + flags.mark;
}

void link_checkpoints(const Job& job, const Flags& flags) {
  if (job.checkpoint.folder.empty() || job.checkpoint.every.never()) return;
  namespace fs = std::filesystem;
  const std::string link = flags.out + "/checkpoints";
  const fs::path target = fs::absolute(checkpoint_folder(job, flags));
  std::error_code ignored;
  if (fs::is_symlink(link, ignored) && fs::read_symlink(link, ignored) != target) {
    fs::remove(link, ignored);
  }
  fs::create_directory_symlink(target, link, ignored);
}

ResumeFlags checkpoint_to_resume(const Job& job, const Flags& flags, const std::string& from,
                                 Progress& progress) {
  if (!from.empty() && is_saved_model(from)) return start_from_model(job, from, progress);
  const auto places = places_for(job, flags, from);
  const auto good = newest_good(places, [&](const std::string& why) {
    progress.log(Level::warning, "a checkpoint is not used: " + why);
  });
  if (!good) throw Error("no checkpoint is whole, so the run cannot resume");
  const Manifest& manifest = good->manifest;
  require_fits(manifest, job);
  std::string text = "resumes from " + good->path + ", epoch " + std::to_string(manifest.epoch());
  if (job.train.epochs > 0) text += " of " + std::to_string(job.train.epochs);
  if (const size_t blocks = manifest.progress_log.done().size(); blocks > 0) {
    text += " and " + std::to_string(blocks) + (blocks == 1 ? " block" : " blocks");
  }
  const ResumePlan plan = resume_plan(manifest, job);
  if (!plan.text.empty()) text += "; " + plan.text;
  progress.text(text + "\n");
  ResumeFlags resume{good->path, manifest.epoch(), manifest.planned_workers, 0, 0};
  const std::string own = checkpoint_folder(job, flags);
  std::error_code error;
  if (std::filesystem::equivalent(folder_of(good->path), own, error)) {
    resume.number = manifest.sequence;
    resume.last = next_sequence(own) - 1;
  }
  return resume;
}

std::unique_ptr<const Resumed> resumed_from(const Job& job, const Flags& flags,
                                            const LoadedTask& loaded) {
  if (!flags.resume) return nullptr;
  GoodCheckpoint good{flags.resume.path, read_manifest(flags.resume.path)};
  require_same_choices(good.manifest, job, loaded.chosen_settings);
  ResumePlan plan = resume_plan(good.manifest, job);
  const bool other_data = good.manifest.data != loaded.digest;
  const RunSettings settings = run_settings(job, flags, loaded);
  const bool complete = good.manifest.epoch() >= settings.epochs ||
                        (settings.open && early_stopping_of(good.manifest.epochs).learnt);
  // What is best on other data is another question.
  const bool again = other_data && (complete || settings.open);
  if (other_data) good.manifest.progress_log.go_on_with_other_data(again ? 0 : 2 * settings.epochs);
  if (again) good.manifest.epochs.clear();
  const bool cut_anew =
      !good.manifest.progress_log.done().empty() &&
      good.manifest.cut != hash_of(loaded.task->plan(planned_workers(job, flags)));
  CheckpointReader checkpoint(std::move(good), data_of(loaded));
  if (checkpoint.finds_few()) {
    throw Error("these data lack most of what the model has learnt (" + checkpoint.changes() +
                "); train on the old and the new data together");
  }
  if (!checkpoint.same_rows() && plan.what == Resuming::all) plan.what = Resuming::replicas;
  std::string text = checkpoint.changes();
  if (text.empty() && other_data && checkpoint.manifest().sequence > 0)
    text = "other data, but no new rows";
  if (!text.empty()) text = "resumes with " + text;
  if (complete) {
    text += other_data ? "; the run was complete, so its epochs begin again on these data"
                       : "the run is complete; with a larger train.epochs it goes on";
  }
  if (cut_anew && !complete) {
    text += text.empty() ? "" : "; ";
    text +=
        "the data are cut into other blocks now, so the unfinished epoch begins again, with what "
        "it has learnt";
  }
  return std::make_unique<const Resumed>(std::move(checkpoint), plan, std::move(text), cut_anew);
}

Learnt learnt_before(const Job& job, const Flags& flags) {
  // With etcd a node may hear only when it joins from what the run resumes.
  if (!flags.resume || job.in_etcd()) return {};
  std::string path = flags.resume.path;
  if (!is_there(path)) {  // later ones have the same rows
    const auto later = newest_good(folder_of(path), [](const std::string&) {});
    if (!later) return {};
    path = later->path;
  }
  const Manifest manifest = read_manifest(path);
  Learnt learnt{{}, manifest.facts, ""};
  learnt.settings = manifest.settings;
  // Only a checkpoint in a run's folder has a model beside it.
  const std::string checkpoints = folder_of(flags.resume.path);
  const std::string model = folder_of(checkpoints) + "/model";
  if (std::filesystem::path(checkpoints).filename() == "checkpoints" && !is_link(model)) {
    learnt.model = model;
  }
  if (manifest.sequence == 0) learnt.model = path;
  for (const StoredTable& table : manifest.tables) {
    const Dictionary names = read_names(path, table);
    Dictionary& things = learnt.names.emplace_back();
    uint32_t row = 0;
    for (const RowKind& kind : table.kinds) {
      for (const uint32_t end = row + kind.rows; row < end && row < names.size(); ++row) {
        if (!kind.name.empty()) things.add(names.name(row));
      }
    }
  }
  return learnt;
}

uint32_t planned_workers(const Job& job, const Flags& flags) {
  return flags.resume ? flags.resume.planned_workers : job.cluster.nodes * job.cluster.workers;
}

std::unique_ptr<Checkpoints> checkpoints_for(const Job& job, const Flags& flags,
                                             const LoadedTask& loaded, const Resumed* resumed,
                                             Progress& progress, const FileStore& store) {
  CheckpointOptions options = job.checkpoint;
  if (options.every.never()) return nullptr;
  options.folder = checkpoint_folder(job, flags);
  options.resumed = flags.resume.number;
  options.last_before = flags.resume.last;
  Manifest about = manifest_for(job, loaded);
  about.averages = job.sync.averages();
  about.scheme = sync_text(job);
  about.seed = job.seed;
  about.planned_workers = planned_workers(job, flags);
  JobData data = data_of(loaded);
  about.data = data.examples;
  about.tables = stored_tables(data);
  const double elapsed =
      resumed ? resumed->checkpoint.manifest().progress_log.elapsed().seconds() : 0;
  return std::make_unique<Checkpoints>(
      std::move(options), std::move(about), std::move(data), elapsed,
      [&progress](Level level, const std::string& line) { progress.log(level, line); }, store);
}

std::unique_ptr<RowSource> lost_rows(const Job& job, const Flags& flags, const LoadedTask& loaded,
                                     const Checkpoints* checkpoints, Progress& progress) {
  return std::make_unique<CheckpointRows>(
      checkpoint_folder(job, flags), checkpoints ? checkpoints->begun() : std::vector<uint32_t>(),
      flags.resume.path, data_of(loaded),
      [&progress](Level level, const std::string& line) { progress.log(level, line); });
}

}  // namespace hemiola
