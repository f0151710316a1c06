// Lists, verifies and removes the checkpoints of a run. Each is a numbered sub-folder with a
// manifest. A checkpoint may be incomplete or damaged, so readers fall back to an older one.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/unstable/io/file_store.h"
#include "hemiola/unstable/storage/manifest.h"

namespace hemiola {

// The folder of one checkpoint, and its number.
struct CheckpointPlace {
  std::string path;
  uint32_t sequence = 0;
};

std::string checkpoint_name(uint32_t sequence);  // "ckpt-000007"

// After a dispute, each side has a folder of checkpoints among the others. Its name is this and the
// node's number.
inline constexpr std::string_view kDoubtfulPrefix = "doubtful-node-";
std::vector<std::string> doubtful_folders_in(const std::string& folder);  // their names

// The run's sub-folder `checkpoints`. With checkpoint.dir it is a symbolic link to a folder whose
// name ends with the run's id. Throws Error for a link to any other place.
std::string checkpoints_of_run(const std::string& run);

// Lists the checkpoints in `folder`, oldest first. Damaged ones are included, and symbolic links
// are not.
std::vector<CheckpointPlace> checkpoints_in(const std::string& folder);
// A hash of the manifest of the checkpoint or model at this path. It tells apart checkpoints that
// have the same path on different machines.
uint64_t hash_of_manifest_in(const std::string& folder);
// Whether this folder of checkpoints has one with a manifest and a number of at least `sequence`.
bool has_checkpoint_since(const std::string& folder, uint32_t sequence);
// Returns a number that is higher than that of every existing checkpoint, damaged or not.
uint32_t next_sequence(const std::string& folder);

// In read_manifest(), verify() and read_file(), `folder` is the folder of one checkpoint.
//
// Throws an Error that names the file if the manifest is missing or invalid.
Manifest read_manifest(const std::string& folder);
// Throws Error if the file at `path` is missing or differs from `file` in size or checksum.
void verify_file(const std::string& path, const StoredFile& file);
// Verifies every file that the manifest lists, which reads all of them.
void verify(const std::string& folder, const Manifest& manifest);
// Verifies a file and returns its content.
std::string read_file(const std::string& folder, const StoredFile& file);

struct GoodCheckpoint {
  std::string path;
  Manifest manifest;
};
// Returns the newest of the checkpoints in `folder` that passes verification, and calls `refused`
// with the reason for each newer one.
std::optional<GoodCheckpoint> newest_good(
    const std::string& folder, const std::function<void(const std::string& why)>& refused);

// The checkpoints at `path`, which is a folder of checkpoints, a run's folder, or one checkpoint.
// Throws Error if it finds no checkpoint.
std::vector<CheckpointPlace> resolve_checkpoints(const std::string& path);
// Like newest_good() above, but chooses among `places`, which are ordered oldest first.
std::optional<GoodCheckpoint> newest_good(
    std::vector<CheckpointPlace> places,
    const std::function<void(const std::string& why)>& refused);

// Creates the folder and its parents, and syncs them. Throws Error.
void make_folders(const std::string& folder, const FileStore& store);

struct NumberRange {
  uint32_t from = 0, upto = 0;  // [from, upto)
  bool has(uint32_t number) const { return from <= number && number < upto; }
};
// Removes the checkpoints older than number `newest`, except for the latest `keep - 1` that have a
// manifest and are not in `useless`. The manifest is deleted first, so an interrupted removal
// leaves a folder that is recognisably incomplete. Errors are ignored.
// REQUIRES: no checkpoint is being written.
void remove_old(const std::string& folder, uint32_t newest, uint32_t keep, const FileStore& store,
                NumberRange useless = {});
// Removes one checkpoint in the same way. `checkpoint` is the path of its folder.
void remove_checkpoint(const std::string& checkpoint, const FileStore& store);
// Frees disk space by removing the oldest checkpoint, but never the newest one that passes
// verification. Returns the removed path, or an empty string if nothing was removed.
// REQUIRES: no checkpoint is being written.
std::string remove_spare_checkpoint(const std::string& folder);

}  // namespace hemiola
