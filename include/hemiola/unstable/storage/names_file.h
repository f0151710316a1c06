// Reads and writes names.TABLE.txt, which has one line with the name of each row.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "hemiola/unstable/io/dictionary.h"
#include "hemiola/unstable/io/file_store.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/storage/manifest.h"

namespace hemiola {

// Files that are written and synced, so that committing them needs no further disk space.
using Drafts = std::vector<std::unique_ptr<Publisher>>;

// If row 17 has no name, its line is "#17". If `table.names` is null, nothing is written and the
// result is StoredFile{}. If `drafts` is given, the file is added to it instead of being committed.
// Throws Error if the disk fails.
StoredFile write_names(const std::string& folder, const JobTable& table,
                       const FileStore& store = disk(), Drafts* drafts = nullptr);

// The name that the file has for a row whose own name is empty, such as a row of biases.
std::string name_of_unnamed_row(uint32_t row);

// Returns what write_names() would return, without writing, to show whether names have changed.
StoredFile names_file_of(const JobTable& table);

// Maps each name to its row. Throws Error if the file is damaged or a name occurs twice.
Dictionary read_names(const std::string& folder, const StoredTable& table);

}  // namespace hemiola
