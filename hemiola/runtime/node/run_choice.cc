#include "hemiola/runtime/node/run_choice.h"

#include <fmt/format.h>

#include <filesystem>

#include "hemiola/control/run_identity.h"
#include "hemiola/core/fields.h"
#include "hemiola/runtime/files/checkpoint_restore.h"
#include "hemiola/runtime/steps/state_note.h"
#include "hemiola/unstable/io/file_store.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"
#include "hemiola/unstable/storage/run_files.h"

namespace hemiola::runtime {
namespace {

namespace fs = std::filesystem;

bool can_resume(const std::string& run) { return has_checkpoint(run) || has_open_attempt(run); }

void refuse_doubtful_checkpoints(const std::string& run) {
  const auto doubtful = doubtful_folders_in(run + "/checkpoints");
  if (doubtful.empty()) return;
  throw Error(
      fmt::format("{0} has only checkpoints that are doubtful; start a new run, in another folder, "
                  "from the beginning or with --resume {0}/checkpoints/{1}",
                  run, doubtful[0]));
}

// An empty `requested` (Config::resume) means this job's own run in the folder `runs`.
std::string source_of_resume(const NodeSetup& setup, const std::string& requested,
                             const std::string& runs) {
  if (!requested.empty()) {
    const std::string from = resolve_run(requested, can_resume);
    if (!can_resume(from)) refuse_doubtful_checkpoints(from);
    return from;
  }
  const std::string& run_folder = setup.flags.run_folder;
  const std::string from = run_folder.empty() ? resolve_run(runs, can_resume) : run_folder;
  if (!checkpoints_in(from + "/checkpoints").empty() || can_resume(from)) return from;
  refuse_doubtful_checkpoints(from);
  throw Error(
      fmt::format("there is no checkpoint in {} to resume from; start without --resume, or pass "
                  "the folder of another run to --resume",
                  from));
}

// A run has only one folder of checkpoints. With a second one, a later resume could miss the newest
// checkpoint.
void require_same_checkpoint_folder(const NodeSetup& setup) {
  const std::string earlier = setup.flags.run_folder + "/checkpoints";
  std::error_code error;
  if (checkpoints_in(earlier).empty() ||
      fs::equivalent(earlier, checkpoint_folder(setup.engine(), setup.flags), error)) {
    return;
  }
  throw Error(
      fmt::format(
          "the run keeps its checkpoints in {}; resume with the same checkpoint.dir as before, or "
          "continue in a new run with --resume {} --out FOLDER",
          fs::weakly_canonical(earlier, error).string(), setup.flags.run_folder),
      ErrorCode::incompatible);
}

// The manifest comes last, so that the copy counts only when it is complete.
void copy_checkpoint(const GoodCheckpoint& checkpoint, const std::string& folder) {
  const fs::path from = checkpoint.path, to = folder / from.filename();
  make_folders(to, disk());
  for (const StoredFile& file : checkpoint.manifest.files())
    fs::copy_file(from / file.name, to / file.name, fs::copy_options::overwrite_existing);
  publish_file(to / kManifestFile, text_in(from / kManifestFile));
}

// The run gets a new folder, because an agent may still be using `copy`. It keeps its id, by which
// the machines recognise it. The same command finds that folder again when the copy is gone.
RunFolder continue_from_copy(NodeSetup& setup, const std::string& copy, const std::string& runs) {
  Flags& flags = setup.flags;
  const auto id_of = [](const std::string& run) { return run_id_in(text_in(run + "/lock"), run); };
  flags.run_id = run_id_of_copy(copy);
  for (const std::string& run : runs_in(runs)) {
    if (flags.run_folder.empty() && id_of(run) == flags.run_id) flags.run_folder = run;
  }
  if (!is_there(copy + "/lock") && (flags.run_folder.empty() || !has_run(flags.run_folder)))
    throw Error("there is no copy of a run in " + copy +
                "; use the folder in which `hemiola join` ran");
  RunFolder folder = flags.run_folder.empty() ? RunFolder::next(runs, flags.run_id)
                                              : RunFolder::join(flags.run_folder, flags.run_id);
  flags.run_folder = folder.path();
  const std::string own = checkpoint_folder(setup.engine(), flags);
  if (!has_checkpoint_since(own, 0)) {
    const auto newest = newest_good(copy + "/checkpoints", [](const std::string&) {});
    if (newest) copy_checkpoint(*newest, own);
  }
  if (has_checkpoint_since(own, 0)) flags.resume = checkpoint_to_resume(setup, "", *setup.events);
  return folder;
}

RunFolder begin_run(NodeSetup& setup, const std::optional<std::string>& resume,
                    const std::string& runs) {
  Flags& flags = setup.flags;
  if (setup.leads_fleet && resume && is_machines_copy(*resume))
    return continue_from_copy(setup, *resume, runs);
  const bool has_folder = !flags.run_folder.empty();
  if (resume == kResumeIfAny) {
    const std::string run = has_folder ? flags.run_folder : resolve_run(runs, can_resume);
    if (can_resume(run)) return begin_run(setup, "", runs);
    const bool has_failed = has_folder && has_run(run) && !is_there(run + "/summary.json");
    if (!has_failed) return begin_run(setup, std::nullopt, runs);
    RunFolder folder = RunFolder::resume(run);
    flags.run_id = folder.run_id();
    return folder;
  }
  const std::string from = resume ? source_of_resume(setup, *resume, runs) : "";
  std::error_code error;
  const bool continues =
      resume && has_run(from) && (!has_folder || fs::equivalent(from, flags.run_folder, error));
  // The nodes of a killed launcher may still hold the folder, and need no checkpoint.
  const bool takes_over = continues && setup.leads_fleet && has_open_attempt(from);
  RunFolder folder = takes_over   ? RunFolder::join(from, run_id_in(text_in(from + "/lock"), from))
                     : continues  ? RunFolder::resume(from)
                     : has_folder ? RunFolder::begin(flags.run_folder)
                                  : RunFolder::next(runs);
  flags.run_folder = folder.path();
  flags.run_id = folder.run_id();
  if (continues) require_same_checkpoint_folder(setup);
  if (continues && has_open_attempt(from) && !has_checkpoint(from)) return folder;
  if (resume) flags.resume = checkpoint_to_resume(setup, continues ? "" : from, *setup.events);
  return folder;
}

void run_frontend_resume_check(const NodeSetup& setup, const Manifest& manifest) {
  const auto& frontend = setup.config.frontend;
  if (frontend && frontend->check_resume) frontend->check_resume(manifest);
}

ResumeFlags flags_to_resume(const std::string& checkpoint, const Manifest& manifest) {
  return {.path = checkpoint,
          .epoch = manifest.epoch(),
          .planned_workers = manifest.planned_workers,
          .manifest_hash = hash_of_manifest_in(checkpoint)};
}

// A warm start: the run takes only the rows of a saved model, and begins with its first epoch.
ResumeFlags start_from_model(const NodeSetup& setup, const std::string& folder,
                             EventStream& events) {
  const Manifest manifest = read_manifest(folder);
  run_frontend_resume_check(setup, manifest);
  verify(folder, manifest);
  events.text(fmt::format("starting from the model in {}\n", folder));
  return {.path = folder,
          .planned_workers = setup.settings.nodes() * setup.settings.workers(),
          .manifest_hash = hash_of_manifest_in(folder)};
}

ResumeFlags decode_choice(const std::string& choice) {
  if (auto resume = try_decode<ResumeFlags>(choice)) return *resume;
  throw Error("cannot decode the description of the run that the first node sent");
}

}  // namespace

std::optional<RunFolder> choose_run(NodeSetup& setup, bool simulated) {
  const Config& config = setup.config;
  if (config.writes_files) {
    const std::string runs = "runs/" + setup.settings.name() + (simulated ? "/sim" : "");
    return begin_run(setup, config.resume, runs);
  }
  if (!config.folder.empty() || config.resume) {
    throw Error("a run without files (writes_files = false) cannot have a folder or resume");
  }
  return std::nullopt;
}

std::optional<ResumeFlags> fetch_checkpoint(NodeSetup& setup, bool decides) try {
  if (setup.flags.resume || !setup.config.fetch_checkpoint) return setup.flags.resume;
  const std::string folder = setup.config.fetch_checkpoint();
  if (folder.empty()) return ResumeFlags{};
  if (decides) return setup.flags.resume = checkpoint_to_resume(setup, folder, *setup.events);
  EventStream silent({.quiet = true});
  try {
    const ResumeFlags found = checkpoint_to_resume(setup, folder, silent);
    setup.flags.fetched_checkpoint = found.path;
    return found;
  } catch (const Error&) {
    return std::nullopt;  // the folder may exist only on node 0's machine
  }
} catch (const Error& error) {
  // This node can get the checkpoint or the state from the others.
  if (decides || error.code() != ErrorCode::unavailable) throw;
  setup.events->log(Level::warning, error.what());
  return std::nullopt;
}

void announce_folder(const NodeSetup& setup) {
  const auto& frontend = setup.config.frontend;
  if (frontend && frontend->on_folder) {
    frontend->on_folder(setup.flags.run_folder, static_cast<bool>(setup.flags.resume));
  }
}

ResumeFlags checkpoint_to_resume(const NodeSetup& setup, const std::string& from,
                                 EventStream& events) {
  const bool is_model = has_manifest(from) && read_manifest(from).sequence == 0;
  if (is_model) return start_from_model(setup, from, events);
  const std::string own_folder = checkpoint_folder(setup.engine(), setup.flags);
  auto candidates = from.empty() ? checkpoints_in(own_folder) : resolve_checkpoints(from);
  if (from.empty() && candidates.empty()) candidates = resolve_checkpoints(setup.flags.run_folder);
  const auto checkpoint = newest_good(candidates, [&](const std::string& why) {
    events.log(Level::warning, "skipping a checkpoint: " + why);
  });
  if (!checkpoint) throw Error("there is no intact checkpoint, so the run cannot resume");
  const Manifest& manifest = checkpoint->manifest;
  run_frontend_resume_check(setup, manifest);

  std::string text = "resuming from " + checkpoint->path;
  const auto& frontend = setup.config.frontend;
  // A user's program need not have epochs.
  if (frontend || manifest.epoch() > 0) text += fmt::format(", epoch {}", manifest.epoch());
  if (frontend && frontend->epochs > 0) text += fmt::format(" of {}", frontend->epochs);
  if (const size_t blocks = manifest.blocks_done_in_epoch(); blocks > 0) {
    text += fmt::format(" and {} block{}", blocks, blocks == 1 ? "" : "s");
  }
  if (const uint64_t steps = steps_in_state_note(manifest.program_note); steps > 0)
    text += fmt::format(", after step {}", steps);
  // Without a frontend the scheme is not known yet, because it depends on what the user's program
  // declares on the nodes.
  const std::string restored = frontend ? resume_plan(manifest, setup.engine()).text : "";
  events.text(text + (restored.empty() ? "" : "; ") + restored + "\n");

  ResumeFlags resume = flags_to_resume(checkpoint->path, manifest);
  std::error_code error;
  if (fs::equivalent(folder_of(checkpoint->path), own_folder, error)) {
    resume.number = manifest.sequence;
    resume.last = next_sequence(own_folder) - 1;
  }
  return resume;
}

void link_checkpoints(const EngineConfig& config, const Flags& flags) {
  if (config.checkpoint.folder.empty() || config.checkpoint.every.never()) return;
  const std::string link = flags.run_folder + "/checkpoints";
  const fs::path target = fs::absolute(checkpoint_folder(config, flags));
  std::error_code ignored;
  if (fs::is_symlink(link, ignored) && fs::read_symlink(link, ignored) != target) {
    fs::remove(link, ignored);
  }
  fs::create_directory_symlink(target, link, ignored);
}

bool adopt_checkpoint(const EngineConfig& config, const std::string& choice, bool spans_machines,
                      Flags& flags) {
  const ResumeFlags founders = decode_choice(choice);
  if (flags.resume || !founders) return false;
  std::string path = checkpoint_folder(config, flags) + "/" + checkpoint_name(founders.number);
  if (founders.number == 0 && !flags.fetched_checkpoint.empty()) path = flags.fetched_checkpoint;
  // A local job has no peers: all its nodes are children of one agent.
  flags.resume = spans_machines ? founders.at(path) : founders;
  return true;
}

void require_founders_checkpoint(const std::string& choice, const Flags& flags) {
  if (!flags.resume || decode_choice(choice)) return;
  throw Error(
      fmt::format("this machine has found the checkpoint {}, but the one that began the job has "
                  "found none; keep the checkpoints where all machines can reach them",
                  flags.resume.path));
}

}  // namespace hemiola::runtime
