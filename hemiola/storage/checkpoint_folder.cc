#include "hemiola/unstable/storage/checkpoint_folder.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <span>

#include "hemiola/io/disk_calls.h"
#include "hemiola/storage/snapshot_parts.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/hash.h"
#include "hemiola/unstable/core/text/number_text.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/io/safetensors.h"
#include "hemiola/unstable/io/untrusted.h"

namespace hemiola {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kPrefix = "ckpt-";

std::optional<uint32_t> sequence_of(std::string_view name) {
  if (!name.starts_with(kPrefix)) return std::nullopt;
  uint32_t sequence = 0;
  if (!parse_all(name.substr(kPrefix.size()), sequence) || sequence == 0) return std::nullopt;
  return sequence;
}

// Whether a checkpoint can have a file of this name. Its folder may also hold the user's own files.
bool is_checkpoint_file(std::string_view name) {
  return name.find(".safetensors") != name.npos || name.starts_with("names.") ||
         name.starts_with("state.") || name == kPositionPart || name.starts_with(kManifestFile);
}

bool is_folder(const std::string& path) {
  const DiskCalls::Scope call;
  std::error_code error;
  return fs::is_directory(path, error) && !error;
}

uint32_t crc32_of(std::string_view text) { return crc32(std::as_bytes(std::span(text))); }

void require_size(const std::string& path, const StoredFile& file) {
  refuse_special_file(path);
  std::error_code error;
  const auto bytes = fs::file_size(path, error);
  if (error) throw Error(path + " is missing; if another machine wrote it, copy it here");
  if (bytes != file.bytes) {
    throw Error(fmt::format("{} is damaged: it has {} bytes, but the manifest says {}", path, bytes,
                            file.bytes));
  }
}

void require_checksum(const std::string& path, const StoredFile& file, uint32_t found) {
  if (found != file.crc32)
    throw Error(path + " is damaged: its checksum differs from the manifest");
}

}  // namespace

std::string checkpoint_name(uint32_t sequence) { return fmt::format("ckpt-{:06}", sequence); }

std::vector<CheckpointPlace> checkpoints_in(const std::string& folder) {
  std::vector<CheckpointPlace> places;
  for (const std::string& name : names_in(folder)) {
    const std::string path = folder + "/" + name;
    const auto sequence = sequence_of(name);
    // Other programs use names such as ckpt-500, and their folders must not be deleted.
    const bool is_own = sequence && name == checkpoint_name(*sequence);
    if (is_own && !is_link(path)) places.push_back({path, *sequence});
  }
  std::sort(places.begin(), places.end(),
            [](const auto& a, const auto& b) { return a.sequence < b.sequence; });
  return places;
}

std::vector<std::string> doubtful_folders_in(const std::string& folder) {
  std::vector<std::string> names = names_in(folder);
  std::erase_if(names, [](const std::string& name) { return !name.starts_with(kDoubtfulPrefix); });
  std::ranges::sort(names);
  return names;
}

std::string checkpoints_of_run(const std::string& run) {
  const std::string path = run + "/checkpoints";
  if (!is_link(path)) return path;
  if (!is_there(path)) return path;  // the link leads nowhere, for example on another machine
  // This can fail although the system follows the link, if the whole path is too long.
  std::error_code error;
  const fs::path target = fs::canonical(path, error);
  const std::string lock = read_regular_file(run + "/lock");
  const std::string run_id = lock.substr(0, lock.find('\n'));
  // The lock file may be forged too, so its text must look like a random run id. Otherwise a date
  // or a word at the end of the target's name could pass as one.
  const bool looks_like_run_id = run_id.size() == 8 &&
                                 run_id.find_first_of("abcdef") != run_id.npos &&
                                 run_id.find_first_not_of("0123456789abcdef") == run_id.npos;
  if (looks_like_run_id && target.filename().string().ends_with("-" + run_id)) return path;
  throw Error(path + " is a symbolic link to " + (error ? "a folder" : target.string()) +
              ", which this run did not create; remove the link, and use checkpoint.dir to "
              "keep checkpoints in another folder");
}

uint32_t next_sequence(const std::string& folder) {
  const auto places = checkpoints_in(folder);
  return places.empty() ? 1 : places.back().sequence + 1;
}

Manifest read_manifest(const std::string& folder) {
  const std::string path = folder + "/" + std::string(kManifestFile);
  refuse_special_file(path);
  if (!is_there(path)) {
    throw Error(folder + " is incomplete: it has no " + std::string(kManifestFile) +
                ", which is written last");
  }
  return parse_manifest(text_in(path), path);
}

bool has_manifest(const std::string& folder) {
  return !folder.empty() && is_there(folder + "/" + std::string(kManifestFile));
}

uint64_t hash_of_manifest_in(const std::string& folder) {
  return hash_bytes(read_regular_file(folder + "/" + std::string(kManifestFile)));
}

bool has_checkpoint_since(const std::string& folder, uint32_t sequence) {
  return std::ranges::any_of(checkpoints_in(folder), [&](const CheckpointPlace& place) {
    return place.sequence >= sequence && has_manifest(place.path);
  });
}

void verify_file(const std::string& path, const StoredFile& file) {
  require_size(path, file);
  const bool tensors = path.ends_with(".safetensors");
  require_checksum(path, file, tensors ? SafetensorsFile(path).crc32() : crc32_of(text_in(path)));
}

void verify(const std::string& folder, const Manifest& manifest) {
  for (const StoredFile& file : manifest.files()) {
    const std::string path = folder + "/" + file.name;
    if (file != manifest.program_file && file != manifest.position_file) {
      verify_file(path, file);
      continue;
    }
    // These have formats of their own, and may be too large to be read into memory.
    require_size(path, file);
    require_checksum(path, file, crc32(map_part(folder, file).span()));
  }
}

std::string read_file(const std::string& folder, const StoredFile& file) {
  const std::string path = folder + "/" + file.name;
  verify_file(path, file);
  return text_in(path);
}

std::optional<GoodCheckpoint> newest_good(
    const std::string& folder, const std::function<void(const std::string& why)>& refused) {
  return newest_good(checkpoints_in(folder), refused);
}

std::optional<GoodCheckpoint> newest_good(
    std::vector<CheckpointPlace> places,
    const std::function<void(const std::string& why)>& refused) {
  for (auto place = places.rbegin(); place != places.rend(); ++place) {
    try {
      GoodCheckpoint good{place->path, read_manifest(place->path)};
      verify(good.path, good.manifest);
      return good;
    } catch (const Error& error) {
      refused(error.what());
    }
  }
  return std::nullopt;
}

std::vector<CheckpointPlace> resolve_checkpoints(const std::string& path) {
  std::string folder = path;
  while (folder.size() > 1 && folder.ends_with('/')) folder.pop_back();
  if (!fs::exists(folder)) throw Error("there is no folder " + folder);
  const std::string name = fs::path(folder).filename();
  if (const auto sequence = sequence_of(name)) return {{folder, *sequence}};
  if (auto places = checkpoints_in(folder); !places.empty()) return places;
  if (auto places = checkpoints_in(checkpoints_of_run(folder)); !places.empty()) return places;
  throw Error("there is no checkpoint in " + folder +
              ": neither it nor its folder `checkpoints` contains a folder named ckpt-N");
}

void make_folders(const std::string& folder, const FileStore& store) {
  if (folder.empty() || is_folder(folder)) return;
  const std::string parent = folder_of(folder);
  if (parent != folder) make_folders(parent, store);
  int error = store.make_folder(folder);
  if (error == EEXIST && is_folder(folder)) error = 0;
  if (error == 0) error = store.sync_folder(parent);
  if (error != 0)
    throw DiskError("cannot make the folder " + folder + ": " + error_text(error), error);
}

void remove_old(const std::string& folder, uint32_t newest, uint32_t keep, const FileStore& store,
                NumberRange useless) {
  auto places = checkpoints_in(folder);
  std::erase_if(places, [&](const auto& p) { return p.sequence >= newest; });
  uint32_t kept = 1;
  for (auto place = places.rbegin(); place != places.rend(); ++place) {
    if (kept < keep && !useless.has(place->sequence) && has_manifest(place->path)) {
      ++kept;
    } else {
      remove_checkpoint(place->path, store);
    }
  }
}

void remove_checkpoint(const std::string& checkpoint, const FileStore& store) {
  const std::string manifest = checkpoint + "/" + std::string(kManifestFile);
  if (is_there(manifest)) {
    if (store.remove(manifest) != 0 || store.sync_folder(checkpoint) != 0) return;
  }
  for (const std::string& name : names_in(checkpoint)) {
    if (is_checkpoint_file(name) && store.remove(checkpoint + "/" + name) != 0) return;
  }
  [[maybe_unused]] const int ignored = store.remove(checkpoint);  // a leftover folder is harmless
}

std::string remove_spare_checkpoint(const std::string& folder) {
  const auto newest = newest_good(folder, [](const std::string&) {});
  for (const CheckpointPlace& place : checkpoints_in(folder)) {
    if (newest && place.path == newest->path) continue;
    remove_checkpoint(place.path, disk());
    if (!is_there(place.path)) return place.path;
  }
  return "";
}

}  // namespace hemiola
