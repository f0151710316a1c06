#include "hemiola/agent/workspace.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>

#include "hemiola/control/launcher_files.h"
#include "hemiola/control/run_identity.h"
#include "hemiola/unstable/io/untrusted.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"

namespace hemiola::fleet {
namespace {

namespace fs = std::filesystem;

constexpr Duration kScanInterval = milliseconds(250), kUploadRetryInterval = seconds(2);
constexpr size_t kMaxKeptFiles = 512;  // leaves descriptors for the links

Instant change_time(const std::string& path) {
  struct stat info{};
  ::stat(path.c_str(), &info);
  return Instant{info.st_ctim.tv_sec * 1'000'000'000 + info.st_ctim.tv_nsec};
}

// Returns `folder` if there is none.
std::string newest_checkpoint_in(const std::string& folder) {
  std::string path = folder;
  for (const CheckpointPlace& checkpoint : checkpoints_in(folder)) {
    if (has_manifest(checkpoint.path)) path = checkpoint.path;
  }
  return path;
}

// Empty unless `path` is inside `folder`.
fs::path relative_to(const fs::path& folder, const fs::path& path) {
  const fs::path relative = path.lexically_relative(fs::weakly_canonical(folder));
  return relative.empty() || *relative.begin() == ".." ? fs::path() : relative;
}

// A file keeps its path within the run's folder. Any other goes into files/, with its path within
// the working directory, or else with its whole path.
fs::path name_at_launcher(const fs::path& path, const fs::path& run_folder) {
  if (const fs::path inside = relative_to(run_folder, path); !inside.empty()) return inside;
  const fs::path nearby = relative_to(".", path);
  return "files" / (nearby.empty() ? path.relative_path() : nearby);
}

}  // namespace

std::string earlier_copy_of(const Welcome& welcome) {
  for (const std::string& name : names_in(kJoinedRuns)) {
    const std::string copy = fs::absolute(kJoinedRuns) / name;
    try {
      if (run_id_of_copy(copy) != welcome.run_id && has_checkpoint(copy) &&
          read_manifest(newest_checkpoint_in(copy + "/checkpoints")).job == welcome.job_name)
        return copy;
    } catch (const Error&) {
      continue;
    }
  }
  return "";
}

Workspace::Workspace(const Welcome& welcome, MachineId self) {
  if (welcome.mark.empty()) {
    path_ = welcome.run_folder;
    began_on_disk_ = Instant{::time(nullptr) * 1'000'000'000};
    return;
  }
  std::error_code is_absent;
  works_elsewhere_ = !fs::equivalent(".", welcome.working_directory, is_absent);
  for (const std::string& folder :
       {(fs::path(welcome.working_directory) / welcome.run_folder).string(), welcome.run_folder}) {
    if (sees_launcher_files(folder, welcome.mark)) path_ = folder;
  }
  const std::string parent =
      path_.empty() ? fs::absolute(kJoinedRuns).string() : fleet_folder_in(path_);
  std::string folder;
  std::tie(folder, lock_) =
      lock_numbered_folder(parent, [&](int n) { return name_of_copy(welcome.run_id, n); });
  lock_path_ = folder + ".lock";
  if (::pread(lock_.get(), &predecessor_, sizeof self, 0) != sizeof self) predecessor_ = 0;
  if (::pwrite(lock_.get(), &self, sizeof self, 0) < 0)
    throw Error("cannot write " + lock_path_ + ": " + error_text(errno));
  began_on_disk_ = change_time(lock_path_);
  if (!path_.empty()) return;
  path_ = own_folder_.emplace(RunFolder::join(folder, welcome.run_id)).path();
  IncomingFiles::clean(path_);
  queue_results();
}

void Workspace::forget_uploads() {
  for (auto& [name, version] : sent_versions_) version = 0;
  queue_results();
  for (const std::string& path : followed_) {
    if (is_there(path)) queue_files(path, nullptr);
  }
}

void Workspace::keep(const SavedAttempt& attempt) const {
  if (!is_shared()) write_attempt_of_copy(lock_, attempt);
}

void Workspace::queue_results() {
  if (is_shared()) return;
  for (const char* name : {"checkpoints", "model"})
    queue_.push_back({path_ + "/" + name, name, true});
  for (const std::string& name : doubtful_folders_in(path_ + "/checkpoints"))
    queue_.push_back({path_ + "/checkpoints/" + name, "checkpoints/" + name, true});
  for (const char* name : kReportFiles) queue_.push_back({path_ + "/" + name, name});
}

// The clock may have been set back since.
Instant Workspace::earliest_time_of_new_files() const {
  const Instant now{static_cast<int64_t>(unix_time() * 1e9)};
  return std::min(began_on_disk_, now + (began_at_ - steady_now()));
}

// Of a folder it leaves out links, and hidden files such as drafts.
void Workspace::queue_files(const std::string& path, const std::shared_ptr<net::Fd>& asker,
                            bool with_old_files) {
  if (path_.empty() || (is_shared() && !relative_to(path_, path).empty())) return;
  const fs::path name = name_at_launcher(path, path_);
  std::error_code error;
  const fs::file_status status = fs::status(path, error);
  if (!fs::exists(status)) return;  // the program has rotated it already
  if (!fs::is_directory(status)) return queue_file(path, name, asker);
  const Instant since = with_old_files ? Instant{} : earliest_time_of_new_files();
  for (fs::recursive_directory_iterator at(path, error), end; at != end; at.increment(error)) {
    const std::string inner = (name / at->path().lexically_relative(path)).lexically_normal();
    if (at->path().filename().string().starts_with('.') || (name == "." && is_reserved(inner))) {
      at.disable_recursion_pending();
    } else if (is_regular_file(at->path().string()) && change_time(at->path()) >= since) {
      queue_file(at->path(), inner, asker);
    }
  }
}

void Workspace::queue_file(const std::string& path, const std::string& name,
                           const std::shared_ptr<net::Fd>& asker) {
  withdrawn_.erase(name);
  sent_versions_.try_emplace(name);
  queue_.push_back({path, name, false, asker});
  if (queue_.size() <= kMaxKeptFiles)
    queue_.back().kept = net::Fd(open_regular_file(path, O_RDONLY | O_CLOEXEC));
}

// A checkpoint whose upload has begun is completed, or on a slow link none would ever arrive.
void Workspace::withdraw(const std::string& path) {
  const std::string folder = name_at_launcher(path, path_) / "";
  std::set<std::string> names;
  bool has_begun = false;
  for (const auto& [name, version] : sent_versions_) {
    if (!(name + "/").starts_with(folder)) continue;
    names.insert(name);
    has_begun = has_begun || version != 0 || (sending_ && queue_.front().name == name);
  }
  if (has_begun) {
    queue_removals();
    withdrawn_ = std::move(names);
  } else {
    std::erase_if(queue_, [&](const Upload& upload) { return names.contains(upload.name); });
  }
}

void Workspace::queue_removals() {
  for (const std::string& name : std::exchange(withdrawn_, {})) queue_.push_back({"", name});
}

void Workspace::deliver(const std::string& path, net::Fd asker) {
  const size_t first = queue_.size();
  queue_files(path, std::make_shared<net::Fd>(std::move(asker)), /*with_old_files=*/true);
  for (size_t n = first; n < queue_.size(); ++n) queue_[n].needs_copy = true;
}

void Workspace::follow(const std::string& path, net::Fd asker) {
  followed_.insert(path);
  queue_files(path, std::make_shared<net::Fd>(std::move(asker)));
}

void Workspace::release_askers() {
  for (Upload& upload : queue_) {
    if (upload.kept) upload.asker.reset();
  }
}

void Workspace::on_process_end(bool as_leader) {
  queue_results();
  if (!as_leader || path_.empty()) return;
  followed_.insert(fs::weakly_canonical(path_));
  for (const std::string& path : followed_) {
    if (is_there(path)) queue_files(path, nullptr);
  }
}

void Workspace::open(const Upload& upload) {
  const std::string path = upload.has_manifest && upload.name.starts_with("checkpoints")
                               ? newest_checkpoint_in(upload.path)
                               : upload.path;
  sending_version_ =
      file_version(upload.has_manifest ? fs::path(path) / kManifestFile : fs::path(path));
  if (sending_version_ == 0 && upload.kept)
    sending_version_ = file_version(fmt::format("/proc/self/fd/{}", upload.kept.get()));
  if (path.empty()) {
    sending_ = OutgoingFiles::removal(upload.name);
  } else if (sending_version_ != 0 && sending_version_ != sent_versions_[upload.name]) {
    sending_ = upload.has_manifest ? OutgoingFiles::folder(path, upload.name)
                                   : OutgoingFiles::file(path, upload.name, upload.kept);
    // Nobody would look for a result in the working directory of whichever node led at the time.
    if (upload.needs_copy || (works_elsewhere_ && !relative_to(".", path).empty()))
      sending_->hide_source();
  }
}

std::optional<Message> Workspace::next_message(Instant now) {
  if (queue_.empty()) queue_removals();
  if (queue_.empty() && now >= next_scan_) {
    next_scan_ = now + kScanInterval;
    queue_results();
  }
  while (!queue_.empty() && now >= next_try_) {
    try {
      if (!sending_) open(queue_.front());
      if (sending_) return sending_->next_message();
      finish("");
    } catch (const Error& error) {
      finish(error.what());  // the next scan finds a result that was being replaced
    }
  }
  return std::nullopt;
}

void Workspace::on(const Answer& answer, Instant now) {
  if (!sending_ || !sending_->on_answer(answer)) return;
  if (answer.may_retry) {
    next_try_ = now + kUploadRetryInterval;
    return sending_.reset();
  }
  const std::string& name = queue_.front().name;
  sent_versions_[name] = sending_version_;
  if (name == "checkpoints") {
    behind_since_.reset();
    // With a new checkpoint the launcher drops the report and the summary as outdated.
    sent_versions_["record.json"] = sent_versions_["summary.json"] = 0;
  }
  // A later agent would send it again, in place of a newer one.
  if (std::error_code ignored; answer.error.empty() && name.starts_with("checkpoints/"))
    fs::remove_all(queue_.front().path, ignored);
  finish(answer.error);
}

Duration Workspace::checkpoint_delay(Instant now) {
  if (!is_shared() && !behind_since_ && now >= next_delay_check_) {
    next_delay_check_ = now + kScanInterval;
    const fs::path newest = newest_checkpoint_in(path_ + "/checkpoints");
    if (file_version(newest / kManifestFile) != sent_versions_["checkpoints"]) behind_since_ = now;
  }
  return now - behind_since_.value_or(now);
}

void Workspace::finish(const std::string& error) {
  if (const auto& asker = queue_.front().asker; asker && !error.empty()) {
    ::send(asker->get(), error.data(), error.size(), MSG_NOSIGNAL);
    asker->reset();
  }
  sending_.reset();
  const bool lacks_file = !error.empty() && !queue_.front().has_manifest;
  queue_.pop_front();
  if (!lacks_file) return;
  withdrawn_.clear();  // that file may belong to their successor
  std::erase_if(queue_, [](const Upload& upload) { return upload.path.empty(); });
}

IncomingFiles::Place Workspace::place_for(const Offer& offer) {
  if (is_shared()) throw Error("this machine takes no files, because it sees the run's folder");
  require_inside(path_, offer);
  const fs::path folder = path_ / offer.folder;
  const auto note_as_sent = [this, offer, folder] {
    if (!offer.manifest.empty()) {
      sent_versions_[offer.folder] = file_version(folder / kManifestFile);
    } else {
      for (const Offer::File& file : offer.files)
        sent_versions_[file.name] = file_version(folder / file.name);
    }
  };
  return {folder, offer.manifest, path_, note_as_sent};
}

// The RunFolder removes itself once it has no results.
void Workspace::remove() {
  if (is_shared() || is_uploading()) return;
  std::error_code ignored;
  for (const char* name : {"checkpoints", "model", "report.html", ".earlier", kInputsFolder})
    fs::remove_all(path_ + "/" + name, ignored);
  for (const char* name : kReportFiles) fs::remove(path_ + "/" + name, ignored);
  fs::remove(lock_path_, ignored);
}

}  // namespace hemiola::fleet
