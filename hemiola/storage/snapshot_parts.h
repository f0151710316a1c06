// The parts of a checkpoint or a saved model, and how its manifest lists them.
#pragma once

#include <string>
#include <vector>

#include "hemiola/transfer/files.h"
#include "hemiola/unstable/storage/manifest.h"

namespace hemiola {

inline constexpr const char* kPositionPart = "position.bin";  // runtime/position/position.h
inline constexpr const char* kGridPart = "state.grid";        // of compressed steps

// For ExactModel::state_file. Throws Error, which says which names are allowed.
void require_valid_state_file(const std::string& name);

// The files with the names of rows. `data` must outlive them.
std::vector<Part> parts_with_names(const JobData& data);

// Fetches the shards that the node of this rank has written, unless they are in `folder`, and
// returns whether it has fetched them. Refuses any other file.
bool fetch_shards(WorkerPort& port, const transfer::Wanted& wanted, uint32_t rank,
                  Snapshot& listing, const std::string& folder, const FileStore& store);

// Enters written files into the manifest, which must have its tables and the name of any program's
// file already. Shards are listed in the order of the calls.
void list_parts(const Snapshot& files, Manifest& manifest);
// Throws Error if a reader would refuse the manifest, for example because rows are missing.
std::string checked_text_of(const Manifest& manifest);

// Maps a file that the manifest of `folder` lists, without verifying its checksum. Throws Error if
// it is missing, is not a regular file, or has another size.
Bytes map_part(const std::string& folder, const StoredFile& file);

}  // namespace hemiola
