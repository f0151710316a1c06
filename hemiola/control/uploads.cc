#include "hemiola/control/uploads.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <climits>
#include <filesystem>

#include "hemiola/control/this_process.h"
#include "hemiola/core/random.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/io/safetensors.h"
#include "hemiola/unstable/io/untrusted.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"

namespace hemiola::fleet {
namespace {

constexpr uint32_t kLongestAge = 1 << 30;  // in seconds; more could overflow the clock
constexpr size_t kChunkBytes = 64 << 10;
// One sync of a whole large file would stall the event loop, and with it the relay.
constexpr uint64_t kSyncBytes = 16 << 20;
constexpr std::string_view kStagingPrefix = ".incoming-";

std::string manifest_in(const std::string& folder) {
  return fmt::format("{}/{}", folder, kManifestFile);
}

void require_written(bool ok, const std::string& path) {
  if (const int error = errno; !ok)
    throw DiskError("cannot write " + path + ": " + error_text(error), error);
}

// A file is renamed rather than lost if its name has control characters.
Offer offer_of_file(const std::string& name) {
  const std::filesystem::path target = as_one_line(name);
  return {random_id(), target.parent_path().string(), {{target.filename().string()}}};
}

// The folders that are then empty go too.
void remove_offered_files(const Offer& offer, const IncomingFiles::Place& place) {
  for (const Offer::File& file : offer.files) ::unlink((place.folder / file.name).c_str());
  std::filesystem::path folder = place.folder;
  while (folder != place.scratch && ::rmdir(folder.c_str()) == 0) folder = folder.parent_path();
}

void remove_listed_files(const std::string& folder) try {
  const Manifest old = read_manifest(folder);
  ::unlink(manifest_in(folder).c_str());
  for (const StoredFile& file : old.files()) ::unlink((folder + "/" + file.name).c_str());
} catch (const Error&) {
  return;  // there is no earlier version
}

}  // namespace

bool is_reserved(const std::string& name) {
  const std::string first = name.substr(0, name.find('/'));
  return first.starts_with('.') || first == "checkpoints" || first == "model" || first == "lock" ||
         first == "launcher" || first == "job.toml" || first == "checkpoint-host" ||
         first == "report.html";
}

uint64_t file_version(const std::string& path) {
  struct stat info{};
  if (::stat(path.c_str(), &info) != 0) return 0;
  return mix(mix(info.st_ino, info.st_size), info.st_mtim.tv_sec, info.st_mtim.tv_nsec);
}

std::optional<double> age_of_file(const std::string& path) {
  std::error_code is_absent;
  const auto time = std::filesystem::last_write_time(path, is_absent);
  if (is_absent) return std::nullopt;
  return std::max(0.0,
                  std::chrono::duration<double>(std::chrono::file_clock::now() - time).count());
}

uint64_t OutgoingFiles::add(const std::string& path, const net::Fd& kept) {
  net::Fd fd(open_regular_file(path, O_RDONLY | O_CLOEXEC));
  if (!fd && kept) fd = net::Fd(::fcntl(kept.get(), F_DUPFD_CLOEXEC, 0));
  struct stat info{};
  if (!fd || ::fstat(fd.get(), &info) != 0)
    throw Error("cannot read " + path + ": " + error_text(errno));
  files_.push_back(std::move(fd));
  return static_cast<uint64_t>(info.st_size);
}

OutgoingFiles OutgoingFiles::file(const std::string& path, const std::string& name,
                                  const net::Fd& kept) {
  OutgoingFiles files;
  files.offer_ = offer_of_file(name);
  files.offer_.version = file_version(path);
  files.offer_.files[0].bytes = files.add(path, kept);
  return files;
}

OutgoingFiles OutgoingFiles::removal(const std::string& name) {
  OutgoingFiles files;
  files.offer_ = offer_of_file(name);
  files.offer_.removes = true;
  return files;
}

OutgoingFiles OutgoingFiles::folder(const std::string& path, const std::string& name,
                                    bool with_tensors) {
  OutgoingFiles files;
  const std::string text = read_regular_file(manifest_in(path));
  files.offer_ = {.id = random_id(), .folder = name, .manifest = text};
  files.offer_.age_seconds = static_cast<uint32_t>(age_of_file(manifest_in(path)).value_or(0));
  for (const StoredFile& file : parse_manifest(text, manifest_in(path)).files()) {
    if (!with_tensors && file.name.ends_with(".safetensors")) continue;
    files.offer_.files.push_back({file.name, files.add(path + "/" + file.name), file.crc32});
  }
  if (text != read_regular_file(manifest_in(path))) throw Error(path + " is being replaced");
  return files;
}

bool OutgoingFiles::on_answer(const Answer& answer) {
  if (answer.offer != offer_.id) return false;
  phase_ = answer.wants_chunks ? Phase::wanted : Phase::offered;
  file_ = 0;
  offset_ = answer.received_bytes;
  return !answer.wants_chunks;
}

std::optional<Message> OutgoingFiles::next_message() {
  if (phase_ == Phase::unoffered) {
    phase_ = Phase::offered;
    return offer_;
  }
  while (file_ < files_.size() && offset_ >= offer_.files[file_].bytes)
    offset_ -= offer_.files[file_++].bytes;
  if (phase_ != Phase::wanted || file_ == files_.size()) return std::nullopt;
  std::string bytes(std::min<uint64_t>(offer_.files[file_].bytes - offset_, kChunkBytes), '\0');
  if (::pread(files_[file_].get(), bytes.data(), bytes.size(), static_cast<off_t>(offset_)) !=
      std::ssize(bytes)) {
    throw Error("cannot read all of " + offer_.target());
  }
  offset_ += bytes.size();
  return Chunk{std::move(bytes)};
}

void require_inside(const std::string& root, const Offer& offer) {
  std::string path = root;
  for (const std::string name : std::filesystem::path(offer.folder.text())) {
    refuse_special_file(path += "/" + name);
    if (path.size() + 1 + NAME_MAX >= PATH_MAX) throw Error("the path of a file is too long");
    if (is_regular_file(path)) throw Error(path + " is no folder");
  }
  for (const Offer::File& file : offer.files) {
    const std::string target = path / file.name;
    if (std::error_code ignored; std::filesystem::is_directory(target, ignored))
      throw Error(target + " is a folder");
  }
}

std::optional<Answer> IncomingFiles::on(const Offer& offer) {
  if (offer.id == offer_.id && !staging_.empty())
    return Answer{.offer = offer.id, .wants_chunks = true, .received_bytes = received_bytes_};
  discard();
  offer_ = offer;
  written_at_ = std::chrono::file_clock::now() -
                std::chrono::seconds(std::min(offer.age_seconds, kLongestAge));
  const auto begin = [this] {
    const Place place = choose_(offer_);
    if (place.folder.empty()) return;
    if (offer_.removes) return remove_offered_files(offer_, place);
    staging_ = fmt::format("{}/{}{:x}", place.scratch, kStagingPrefix, random_id());
    make_folders(staging_, disk());
    append({});
  };
  return advance(begin).value_or(Answer{offer.id, true});
}

std::optional<Answer> IncomingFiles::on(const Chunk& chunk) {
  if (staging_.empty()) return std::nullopt;
  return advance([&] { append(chunk.bytes); });
}

std::optional<Answer> IncomingFiles::advance(const std::function<void()>& step) {
  Answer answer{offer_.id};
  try {
    step();
    if (missing_bytes_ > 0) return std::nullopt;
    if (!staging_.empty()) move_to(choose_(offer_));
  } catch (const Error& error) {
    answer.error = error.what();
    answer.may_retry = dynamic_cast<const DiskError*>(&error) != nullptr;
  }
  discard();
  return answer;
}

// In the staging folder the files are only numbered.
void IncomingFiles::append(std::string_view bytes) {
  if (bytes.size() > missing_bytes_) throw Error("a file is longer than announced");
  received_bytes_ += bytes.size();
  if (!bytes.empty()) checksums_.back() = crc32(std::as_bytes(std::span(bytes)), checksums_.back());
  while (!bytes.empty()) {
    const ssize_t written = ::write(file_.get(), bytes.data(), bytes.size());
    require_written(written > 0, folder_of(staging_));
    bytes.remove_prefix(static_cast<size_t>(written));
    missing_bytes_ -= static_cast<size_t>(written);
    if (missing_bytes_ % kSyncBytes < kChunkBytes)
      require_written(::fdatasync(file_.get()) == 0, folder_of(staging_));
  }
  while (missing_bytes_ == 0 && checksums_.size() < offer_.files.size()) {
    const std::string path = fmt::format("{}/{}", staging_, checksums_.size());
    file_ = net::Fd(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666));
    require_written(static_cast<bool>(file_), folder_of(staging_));
    missing_bytes_ = offer_.files[checksums_.size()].bytes;
    checksums_.push_back(0);
  }
}

void IncomingFiles::verify() const {
  for (size_t n = 0; n < offer_.files.size(); ++n) {
    if (checksums_[n] == offer_.files[n].crc32) continue;
    throw Error(fmt::format(
        "{} for {} does not match its checksum, so the sender's disk or memory may be faulty",
        offer_.files[n].name.text(), offer_.folder.text()));
  }
}

void IncomingFiles::move_to(const Place& place) {
  if (place.folder.empty()) return;
  if (!offer_.manifest.empty()) verify();
  make_folders(place.folder, disk());
  if (!place.manifest.empty()) remove_listed_files(place.folder);
  for (size_t n = 0; n < offer_.files.size(); ++n) {
    const std::string target = place.folder / offer_.files[n].name;
    require_written(::rename(fmt::format("{}/{}", staging_, n).c_str(), target.c_str()) == 0,
                    target);
  }
  require_written(disk().sync_folder(place.folder) == 0, place.folder);
  if (std::error_code ignored; !place.manifest.empty()) {
    publish_file(manifest_in(place.folder), place.manifest);
    std::filesystem::last_write_time(manifest_in(place.folder), written_at_, ignored);
  }
  place.on_arrival();
}

void IncomingFiles::discard() {
  file_.reset();
  checksums_.clear();
  received_bytes_ = missing_bytes_ = 0;
  std::error_code ignored;
  if (!staging_.empty()) std::filesystem::remove_all(std::exchange(staging_, {}), ignored);
}

void IncomingFiles::clean(const std::string& scratch) {
  std::error_code ignored;
  for (const std::string& name : names_in(scratch)) {
    if (name.starts_with(kStagingPrefix))
      std::filesystem::remove_all(scratch + "/" + name, ignored);
  }
}

}  // namespace hemiola::fleet
