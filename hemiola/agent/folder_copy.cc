#include "hemiola/agent/folder_copy.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <set>

#include "hemiola/control/launcher_files.h"
#include "hemiola/control/uploads.h"
#include "hemiola/unstable/core/hash.h"
#include "hemiola/unstable/core/text/human.h"
#include "hemiola/unstable/io/untrusted.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"

namespace hemiola::fleet {
namespace {

constexpr uint32_t kModeBits = 0777;

void require_valid_pack(bool is_valid) {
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

bool is_shareable(const std::string& relative_path) {
  return is_relative_path(relative_path) && !("/" + relative_path).contains("/.") &&
         !(relative_path + "/").starts_with("runs/");
}

uint32_t mode_of(const std::string& path) {
  return static_cast<uint32_t>(std::filesystem::status(path).permissions()) & kModeBits;
}

void finish_pack(Publisher& pack, uint64_t bytes_of_files, const Listing& listing) {
  const Bytes encoded = encode_message(listing);
  const PackRange end{bytes_of_files, encoded.size()};
  pack.write(encoded.data(), encoded.size());
  pack.write(&end, sizeof end);
  pack.commit();
}

std::string pack_of_copy(const std::string& folder) { return folder + ".pack"; }

FolderCopy::FolderCopy(const std::string& job_name) {
  std::tie(path_, lock_) =
      lock_numbered_folder(std::filesystem::absolute("runs/.shared"),
                           [&](int n) { return fmt::format("{}-{}", as_file_name(job_name), n); });
  lock_path_ = path_ + ".lock";
  make_folders(path_, disk());
  ::chmod(path_.c_str(), S_IRWXU);
}

std::optional<Fetch> FolderCopy::on_new_channel(const SharedJob& job, const std::string& run_id) {
  const std::string version = fmt::format("{} {:x}", run_id, job.hash);
  if (std::exchange(version_, version) != version) {
    require_valid_pack(job.listing.bytes > 0 && job.listing.bytes <= Listing::kMaxBytes);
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
  require_valid_pack(!missing_.empty());
  received_ += chunk.bytes;
  const Listing::File file = missing_.front().file;
  if (received_.size() < file.bytes) return std::nullopt;
  const std::string content = std::exchange(received_, {});
  require_valid_pack(content.size() == file.bytes && hash_bytes(content) == file.hash);
  missing_.pop_front();
  const bool is_listing = file.path.empty();
  if (is_listing) {
    adopt(content);
  } else {
    write(file, content);
  }
  if (missing_.empty()) write_pack();
  // The agent takes files for results if they are not older than itself, by a coarse clock.
  if (missing_.empty()) ::usleep(20'000);
  return is_listing ? request() : std::nullopt;
}

void FolderCopy::write_pack() const {
  Publisher pack(pack_of_copy(path_));
  uint64_t bytes = 0;
  for (const Listing::File& file : listing_.files) {
    const std::string content = read_regular_file(path_ / file.path);
    pack.write(content.data(), content.size());
    bytes += content.size();
  }
  finish_pack(pack, bytes, listing_);
}

void FolderCopy::require_safe(const Listing::File& file) const {
  if (!is_shareable(file.path))
    throw Error("the launcher shares " + shown(file.path.text()) + ", which is no permitted path");
  const std::filesystem::path path = file.path.text();
  require_inside(path_,
                 {.folder = path.parent_path().string(), .files = {{path.filename().string()}}});
}

// uv keeps its environment up to date, and runs/ has this machine's checkpoints.
bool FolderCopy::set_aside_all_but(const Listing& listing) const {
  namespace fs = std::filesystem;
  std::set<fs::path> files, folders;
  for (const Listing::File& file : listing.files) {
    files.insert(file.path.text());
    for (fs::path up = file.path.text(); (up = up.parent_path()).has_relative_path();)
      folders.insert(up);
  }
  std::vector<fs::path> others;
  for (fs::recursive_directory_iterator at(path_), end; at != end; ++at) {
    const fs::path name = at->path().lexically_relative(path_);
    const bool is_folder = fs::is_directory(at->symlink_status());
    if (is_folder && folders.contains(name)) continue;
    at.disable_recursion_pending();
    if (name != ".venv" && name != "runs" && (is_folder || !files.contains(name)))
      others.push_back(name);
  }
  const auto is_bytecode = [](const fs::path& name) { return name.filename() == "__pycache__"; };
  const bool has_files = !std::ranges::all_of(others, is_bytecode);
  const fs::path earlier = path_ + ".earlier";
  if (has_files) fs::remove_all(earlier);
  for (const fs::path& name : others) {
    if (is_bytecode(name)) {
      fs::remove_all(path_ / name);
    } else {
      fs::create_directories((earlier / name).parent_path());
      fs::rename(path_ / name, earlier / name);
    }
  }
  return has_files;
}

void FolderCopy::adopt(const std::string& encoded_listing) {
  const auto listing = decode_as<Listing>(encoded_listing);
  require_valid_pack(listing && listing->files.size() <= Listing::kMaxFiles);
  const bool has_set_aside =
      read_regular_file(lock_path_) != version_ && set_aside_all_but(*listing);
  std::ignore = ::ftruncate(lock_.get(), 0);
  write_all(lock_, version_, lock_path_);
  listing_ = *listing;

  uint64_t offset = 0, missing_bytes = 0;
  for (const Listing::File& file : listing->files) {
    require_valid_pack(file.bytes <= Listing::kMaxBytes - offset);
    require_safe(file);
    const std::string path = path_ / file.path;
    const bool is_same = is_regular_file(path) &&
                         hash_bytes(read_regular_file(path)) == file.hash &&
                         mode_of(path) == file.mode;
    const uint64_t start = std::exchange(offset, offset + file.bytes);
    if (is_same) continue;
    missing_bytes += file.bytes;
    if (file.bytes == 0) {
      write(file, "");
    } else {
      missing_.push_back({start, file});
    }
  }
  summary_ = fmt::format("fetching {} of the job's {} into {}", human_bytes(missing_bytes),
                         human_bytes(offset), path_);
  if (has_set_aside) summary_ += "; other files that were there are now in " + path_ + ".earlier";
}

// An earlier program may have left a link in the file's place.
void FolderCopy::write(const Listing::File& file, const std::string& content) const {
  require_safe(file);
  const std::string path = path_ / file.path;
  std::error_code ignored;
  std::filesystem::create_directories(folder_of(path), ignored);
  ::unlink(path.c_str());
  const net::Fd out(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR));
  write_all(out, content, file.path);
  ::fchmod(out.get(), (file.mode & kModeBits) | S_IRUSR);
}

}  // namespace hemiola::fleet
