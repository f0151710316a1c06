// names.TABLE.txt: a line for each row of a table.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "hemiola/io/dictionary.h"
#include "hemiola/io/file_store.h"
#include "hemiola/io/publish.h"
#include "hemiola/storage/manifest.h"

namespace hemiola {

// Files that are on the disk and need no more room, but are not in their places yet.
using Drafts = std::vector<std::unique_ptr<Publisher>>;

// Rows without a name get their number, "#17". An empty result: the table has no names. Throws
// Error if the disk fails. With `drafts` the file is added to them.
StoredFile write_names(const std::string& folder, const JobTable& table,
                       const FileStore& store = disk(), Drafts* drafts = nullptr);

// What write_names() would return. Equal names have the same size and checksum.
StoredFile names_file_of(const JobTable& table);

// The number of a name is that of its row. Throws Error if the file was changed, or if a name
// occurs twice.
Dictionary read_names(const std::string& folder, const StoredTable& table);

}  // namespace hemiola
