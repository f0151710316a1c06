// The folder of a run's checkpoints: lists, verifies and removes them.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/io/file_store.h"
#include "hemiola/storage/manifest.h"

namespace hemiola {

struct CheckpointPlace {
  std::string path;
  uint32_t sequence = 0;
};

std::string checkpoint_name(uint32_t sequence);  // "ckpt-000007"
std::string part_file(uint32_t node);            // "node-1.json", until there is a manifest

// The path of `checkpoints` in a run's folder. With checkpoint.dir that is a symbolic link to a
// folder whose name ends with the run's random mark. Throws Error for a link to any other
// place.
std::string checkpoints_of_run(const std::string& run);

// Oldest first, damaged ones too, but no symbolic links.
std::vector<CheckpointPlace> checkpoints_in(const std::string& folder);
// The number of the next checkpoint: after all that exist, damaged ones too.
uint32_t next_sequence(const std::string& folder);

// Throws Error, one sentence that names the file, if the manifest is missing or invalid.
Manifest read_manifest(const std::string& folder);
// Throws Error, which names the file, if it is missing or has changed since it was written.
void verify_file(const std::string& path, const StoredFile& file);
// The same for all files of the manifest; reads all of them.
void verify(const std::string& folder, const Manifest& manifest);
// The same, and returns the text.
std::string read_file(const std::string& folder, const StoredFile& file);

struct GoodCheckpoint {
  std::string path;
  Manifest manifest;
};
// The newest undamaged checkpoint. `refused` gets the reason for each newer one.
std::optional<GoodCheckpoint> newest_good(
    const std::string& folder, const std::function<void(const std::string& why)>& refused);

// The checkpoints at `path`, which is a folder of checkpoints, a run's folder, or one checkpoint.
// Throws Error if there is none.
std::vector<CheckpointPlace> checkpoints_meant(const std::string& path);
std::optional<GoodCheckpoint> newest_good(
    std::vector<CheckpointPlace> places,
    const std::function<void(const std::string& why)>& refused);

// Creates the folder and its parents, so that they survive a crash. Throws Error.
void make_folders(const std::string& folder, const FileStore& store);

struct NumberRange {
  uint32_t from = 0, upto = 0;  // [from, upto)
  bool has(uint32_t number) const { return from <= number && number < upto; }
};
// Removes the checkpoints before `newest`, except the last `keep - 1` that have a manifest and are
// not `useless`. Deletes the manifest first; what cannot be removed stays. REQUIRES: nobody writes.
void remove_old(const std::string& folder, uint32_t newest, uint32_t keep, const FileStore& store,
                NumberRange useless = {});
void remove_checkpoint(const std::string& checkpoint, const FileStore& store);
// Removes the oldest checkpoint, but never the newest whole one. Returns its path; empty: there is
// none to spare. REQUIRES: nobody writes.
std::string spare_checkpoint(const std::string& folder);

}  // namespace hemiola
