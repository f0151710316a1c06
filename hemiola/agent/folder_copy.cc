#include "hemiola/agent/folder_copy.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <unistd.h>

#include <filesystem>
#include <set>

#include "hemiola/control/launcher_files.h"
#include "hemiola/control/uploads.h"
#include "hemiola/unstable/core/hash.h"
#include "hemiola/unstable/core/text/human.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/io/untrusted.h"

namespace hemiola::fleet {
namespace {

void require_valid_snapshot(bool is_valid) {
  if (!is_valid) throw Error("the files that the launcher shares are damaged or too large");
}

// It needs no sync, because the next agent compares the hashes.
void write_all(const net::Fd& file, std::string_view bytes, const std::string& path) {
  for (off_t done = 0; !file || done < std::ssize(bytes);) {
    const ssize_t n = file ? ::pwrite(file.get(), &bytes[done], bytes.size() - done, done) : 0;
    if (n <= 0) throw Error("cannot write " + shown(path) + ": " + error_text(errno));
    done += n;
  }
}

}  // namespace

FolderCopy::FolderCopy(const std::string& job_name) {
  const std::string parent = std::filesystem::absolute("runs/.shared");
  make_folders(parent, disk());
  for (int n = 0; !lock_; ++n) {
    path_ = fmt::format("{}/{}-{}", parent, as_file_name(job_name), n);
    lock_ = try_to_lock(lock_path_ = path_ + ".lock");
    if (!is_there(lock_path_))
      throw Error("cannot write into " + parent + "; join from a writable folder");
  }
  make_folders(path_, disk());
}

std::optional<Fetch> FolderCopy::on_new_channel(const SharedJob& job) {
  if (std::exchange(hash_, job.hash) != job.hash) {
    require_valid_snapshot(job.listing.bytes > 0 && job.listing.bytes <= Listing::kMaxBytes);
    missing_ = {{job.listing.offset, {"", job.listing.bytes, job.hash}}};
    received_.clear();
  }
  return request();
}

std::optional<Fetch> FolderCopy::request() const {
  if (missing_.empty()) return std::nullopt;
  Fetch fetch;
  for (const auto& [offset, file] : missing_) fetch.ranges.push_back({offset, file.bytes});
  fetch.ranges[0].offset += received_.size();
  fetch.ranges[0].bytes -= received_.size();
  return fetch;
}

std::optional<Fetch> FolderCopy::on(const Chunk& chunk) {
  require_valid_snapshot(!missing_.empty());
  received_ += chunk.bytes;
  const Listing::File file = missing_.front().file;
  if (received_.size() < file.bytes) return std::nullopt;
  const std::string content = std::exchange(received_, {});
  require_valid_snapshot(content.size() == file.bytes && hash_bytes(content) == file.hash);
  missing_.pop_front();
  file.path.empty() ? adopt(content) : write(file, content);
  // The agent takes files for results if they are not older than itself, by a coarse clock.
  if (missing_.empty()) ::usleep(20'000);
  return file.path.empty() ? request() : std::nullopt;
}

void FolderCopy::require_safe(const Listing::File& file) const {
  if (("/" + file.path).find("/.") != file.path.npos || (file.path + "/").starts_with("runs/"))
    throw Error("the launcher shares " + shown(file.path) + ", which is no permitted path");
  const std::filesystem::path path = file.path;
  require_inside(path_, {.folder = path.parent_path(), .files = {{path.filename()}}});
}

void FolderCopy::adopt(const std::string& encoded_listing) {
  const auto listing = decode_as<Listing>(encoded_listing);
  require_valid_snapshot(listing && listing->files.size() <= Listing::kMaxFiles);
  std::set<std::string> paths;
  for (const Listing::File& file : listing->files) paths.insert(file.path);
  const auto earlier = decode_as<Listing>(read_regular_file(lock_path_)).value_or(Listing());
  for (const Listing::File& file : earlier.files) {
    if (paths.contains(file.path)) continue;
    require_safe(file);
    std::error_code stays;
    for (std::filesystem::path path = file.path;
         !path.empty() && std::filesystem::remove(path_ / path, stays);)
      path = path.parent_path();
  }

  uint64_t offset = 0;
  files_ = listing->files.size();
  fetched_bytes_ = 0;
  for (const Listing::File& file : listing->files) {
    require_valid_snapshot(file.bytes <= Listing::kMaxBytes - offset);
    require_safe(file);
    const std::string path = path_ + "/" + file.path;
    const bool is_same = is_regular_file(path) &&
                         hash_bytes(read_regular_file(path)) == file.hash &&
                         (::access(path.c_str(), X_OK) == 0) == file.is_executable;
    if (!is_same) {
      file.bytes == 0 ? write(file, "") : missing_.push_back({offset, file});
      fetched_bytes_ += file.bytes;
    }
    offset += file.bytes;
  }
  std::ignore = ::ftruncate(lock_.get(), 0);
  write_all(lock_, encoded_listing, lock_path_);
}

// An earlier program may have left a link in the file's place.
void FolderCopy::write(const Listing::File& file, const std::string& content) const {
  require_safe(file);
  const std::string path = path_ + "/" + file.path;
  std::error_code ignored;
  std::filesystem::create_directories(folder_of(path), ignored);
  ::unlink(path.c_str());
  write_all(net::Fd(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
                           file.is_executable ? 0777 : 0666)),
            content, file.path);
}

std::string FolderCopy::summary() const {
  return fmt::format("the job's {} file{} in {} ({} fetched)", files_,
                     files_ == 1 ? " is" : "s are", path_, human_bytes(fetched_bytes_));
}

}  // namespace hemiola::fleet
