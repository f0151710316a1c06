#include "hemiola/launcher/results.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>

#include "hemiola/control/run_identity.h"
#include "hemiola/control/scheduler.h"
#include "hemiola/control/this_process.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/io/untrusted.h"
#include "hemiola/unstable/record/page.h"
#include "hemiola/unstable/storage/run_files.h"
#include "hemiola/unstable/storage/run_folder.h"

namespace hemiola::fleet {
namespace {

// A page from a machine could contain any script.
void render_report(const std::string& run) try {
  remove_report(run);
  const record::ReportedRun reported{run, record::read_record(run)};
  const record::RunFacts& facts = reported.record.facts;
  if (facts.state != record::RunFacts::State::running || !facts.failure.empty())
    write_file_of_run(run, record::kReportFile, record::report_page({reported}));
} catch (const Error& error) {
  print_notice(std::string("cannot write the run's report: ") + error.what());
}

// Whether the sender's file is also this machine's, within the working folder or by its whole path.
bool is_visible_here(const std::string& name, uint64_t version) {
  if (version == 0 || !name.starts_with("files/")) return false;
  const std::string whole = name.substr(name.find('/'));
  return file_version("." + whole) == version || file_version(whole) == version;
}

bool is_outdated_by(const std::filesystem::path& file, const std::filesystem::path& newer) {
  std::error_code error;
  if (!std::filesystem::is_regular_file(file, error)) return false;
  // A time in the future is from before the clock was set back.
  const auto written = last_write_time(file, error);
  if (written >= last_write_time(newer, error) && written <= decltype(written)::clock::now())
    return false;
  std::ifstream a(file, std::ios::binary), b(newer, std::ios::binary);
  using Bytes = std::istreambuf_iterator<char>;
  return !std::equal(Bytes(a), Bytes(), Bytes(b), Bytes());
}

}  // namespace

Results::Results(const EngineConfig& config, const Flags& flags, ProgressOf progress_of)
    : run_(flags.run_folder),
      checkpoints_(checkpoint_folder(config, flags)),
      keep_(config.checkpoint.keep),
      damaged_{flags.resume.number + 1, flags.resume.last + 1},
      progress_of_(std::move(progress_of)) {
  if (run_.empty()) return;
  IncomingFiles::clean(run_);
  IncomingFiles::clean(checkpoints_);
}

IncomingFiles::Place Results::place_for(const Offer& offer, Role sender, bool has_concluded) {
  const std::filesystem::path folder = offer.folder.text();
  std::string name = folder / kManifestFile;
  if (!offer.manifest.empty()) {
    if (offer.removes) throw Error("a checkpoint or model cannot be removed");
    // A manifest names only files beside it.
    const Manifest manifest = parse_manifest(offer.manifest, "the manifest");
    const bool is_doubtful = folder.parent_path() == "checkpoints" &&
                             folder.filename().string().starts_with(kDoubtfulPrefix);
    const bool is_checkpoint = (folder == "checkpoints" || is_doubtful) && manifest.sequence > 0;
    // Only the leader sends its report again after a checkpoint.
    const bool keeps_report = has_concluded && sender != Role::leader;
    IncomingFiles::Place place;
    if (is_checkpoint)
      place = is_doubtful ? place_for_doubtful(folder.filename(), manifest)
                          : place_for_checkpoint(manifest, keeps_report);
    if (is_checkpoint && place.folder.empty()) return {};
    if (std::vector<StoredFile>(offer.files.begin(), offer.files.end()) != manifest.files())
      throw Error("the files for " + offer.target() + " differ from their manifest");
    if (is_checkpoint) return place;
    if (folder != "model") throw Error("the files are neither a checkpoint nor a model");
  } else {
    if (offer.files.size() != 1) throw Error("several files need a manifest");
    name = offer.target();
    if (is_reserved(name))
      throw Error("Hemiola uses the name " + name + " in the run's folder; choose another");
  }
  require_inside(run_, offer);
  if (sender == Role::other || (sender == Role::earlier_leader && is_there(run_ + "/" + name)))
    return {};
  // An earlier copy must not become outdated.
  if (is_visible_here(name, offer.version) && !is_there(run_ + "/" + name)) return {};
  if (name == record::kRecordFile) return {run_, "", run_, [this] { render_report(run_); }};
  return {run_ / offer.folder, offer.manifest, run_};
}

// Machines that were cut off may have used the same numbers.
IncomingFiles::Place Results::place_for_checkpoint(Manifest manifest, bool keeps_report) {
  const auto rank = [this](const Manifest& m) { return std::pair(progress_of_(m), m.sequence); };
  const auto newest = newest_checkpoint();
  if (newest && rank(manifest) <= rank(*newest)) return {};
  if (!latest_offered_ || manifest.sequence >= latest_offered_->sequence)
    latest_offered_ = manifest;
  const uint32_t number = manifest.sequence =
      std::max({manifest.sequence, damaged_.upto, newest ? newest->sequence + 1 : 1});
  const std::string path = checkpoints_ + "/" + checkpoint_name(number);
  refuse_special_file(path);
  const auto remove_outdated = [this, number, keeps_report] {
    remove_old(checkpoints_, number, keep_, disk(), damaged_);
    if (keeps_report) return;
    remove_report(run_);
    ::unlink((run_ + "/summary.json").c_str());
  };
  return {path, to_json(manifest), checkpoints_, remove_outdated};
}

// It replaces that of an earlier dispute.
IncomingFiles::Place Results::place_for_doubtful(const std::string& name, Manifest manifest) const {
  const std::string folder = checkpoints_ + "/" + as_file_name(name);
  refuse_special_file(folder);
  const uint32_t number = manifest.sequence = next_sequence(folder);
  const std::string path = folder + "/" + checkpoint_name(number);
  refuse_special_file(path);
  const auto on_arrival = [=] {
    remove_old(folder, number, 1, disk());
    print_notice(
        "a doubtful checkpoint has arrived; to go on from there, start a new run with --resume " +
        folder);
  };
  return {path, to_json(manifest), checkpoints_, on_arrival};
}

std::optional<Manifest> Results::newest_checkpoint() const {
  for (auto places = checkpoints_in(checkpoints_); !places.empty(); places.pop_back()) {
    try {
      if (!damaged_.has(places.back().sequence)) return read_manifest(places.back().path);
    } catch (const Error&) {
      continue;
    }
  }
  return std::nullopt;
}

bool Results::lacks_checkpoint() const try {
  if (!latest_offered_) return false;
  const auto newest = newest_checkpoint();
  return !newest || progress_of_(*latest_offered_) > progress_of_(*newest);
} catch (const Error&) {
  return true;
}

bool Results::lacks_summary() const {
  const uint64_t version = file_version(run_ + "/summary.json");
  return version == 0 || version == earlier_summary_;
}

void Results::begin_attempt() {
  latest_offered_.reset();
  earlier_summary_ = file_version(run_ + "/summary.json");
}

uint32_t Results::next_checkpoint() const { return next_sequence(checkpoints_); }

std::string Results::keep_oldest_checkpoint() const {
  namespace fs = std::filesystem;
  const auto places = checkpoints_in(checkpoints_);
  const auto oldest = std::ranges::find_if(places, [this](const CheckpointPlace& place) {
    return !damaged_.has(place.sequence) && has_manifest(place.path);
  });
  const std::string folder = checkpoints_ + "/before-fault";
  std::error_code error;
  if (oldest == places.end() || fs::exists(folder, error)) return "";
  const std::string partial = folder + ".partial", name = "/" + checkpoint_name(oldest->sequence);
  fs::remove_all(partial, error);  // of a launcher that was killed here
  if (fs::create_directory(partial, error)) {
    fs::copy(oldest->path, partial + name,
             fs::copy_options::recursive | fs::copy_options::create_hard_links, error);
  }
  if (!error) fs::rename(partial, folder, error);
  if (!error) return folder + name;
  fs::remove_all(partial, error);
  return "";
}

std::optional<double> Results::age_of_checkpoint() const {
  for (auto places = checkpoints_in(checkpoints_); !places.empty(); places.pop_back()) {
    if (const auto age = age_of_file(places.back().path + "/" + std::string(kManifestFile)))
      return age;
  }
  return std::nullopt;
}

// A name in files/ is a path within a machine's working folder, or else a whole path, which the
// script may have given relative to that folder or to the home folder.
std::vector<std::filesystem::path> Results::paths_meant_by(
    const std::filesystem::path& name) const {
  const std::filesystem::path whole = "/" / name;
  std::vector<std::filesystem::path> paths = {name, whole};
  for (const auto& [working, home] : folders_) {
    paths.push_back(whole.lexically_relative(working));
    if (whole.string().starts_with(home + "/"))
      paths.push_back(environment()["HOME"] / whole.lexically_relative(home));
  }
  return paths;
}

void Results::set_writer_is_here(bool is_here) {
  const auto now = std::filesystem::file_time_type::clock::now();
  writer_here_since_ = is_here ? std::optional(writer_here_since_.value_or(now)) : std::nullopt;
}

// The file is not replaced, because a machine could then choose any, such as the script.
std::string Results::find_outdated_file() const {
  const std::filesystem::path files = run_ + "/files";
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator at(files, error), end; at != end;
       at.increment(error)) {
    if (!at->is_regular_file(error)) continue;
    const std::filesystem::path name = at->path().lexically_relative(files);
    for (const std::filesystem::path& file : paths_meant_by(name)) {
      if (!is_outdated_by(file, at->path())) continue;
      // An earlier writer's file may have arrived after the last writer has written this one.
      if (writer_here_since_ && last_write_time(file, error) >= *writer_here_since_) continue;
      return fmt::format(
          "training is complete, but {} is not its result: no node was on this machine to write "
          "it, so the new one is {}; another machine has named the files in {}, so move only those "
          "into place that your script saves",
          file.string(), at->path().string(), files.string());
    }
  }
  return "";
}

std::deque<OutgoingFiles> Results::files_to_resume(const ResumeFlags& resume) const {
  std::deque<OutgoingFiles> files;
  if (!resume) return files;
  files.push_back(OutgoingFiles::folder(resume.path, kResumedCheckpoint));
  const std::string earlier = resume.number > 0 ? run_ : folder_of(folder_of(resume.path));
  if (has_model(earlier) && has_checkpoint(earlier))
    files.push_back(OutgoingFiles::folder(earlier + "/model", ".earlier/model", false));
  if (has_model(run_)) files.push_back(OutgoingFiles::folder(run_ + "/model", "model"));
  std::vector<std::string> names(std::begin(kReportFiles), std::end(kReportFiles));
  names.emplace_back(record::kReportFile);
  for (const std::string& name : names) {
    if (is_regular_file(run_ + "/" + name))
      files.push_back(OutgoingFiles::file(run_ + "/" + name, name));
  }
  return files;
}

}  // namespace hemiola::fleet
