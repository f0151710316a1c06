// Reads and writes names.TABLE.txt, where TABLE is the name of a table (a matrix of parameters).
// The file has one line with the name of each row, such as the word whose vector the row is. It
// lets a program that loads a model or checkpoint find rows by name (see row_names.h).
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "hemiola/io/dictionary.h"
#include "hemiola/io/file_store.h"
#include "hemiola/io/publish.h"
#include "hemiola/storage/manifest.h"

namespace hemiola {

// Temporary files that are written and synced but not yet renamed to their final paths. A Publisher
// manages one such file. Committing (renaming) them needs no further disk space.
using Drafts = std::vector<std::unique_ptr<Publisher>>;

// Writes the file into `folder` through `store`, an interface to the file system, and returns the
// file's name, size and checksum. If row 17 has no name, its line is "#17". The names come from the
// function `table.names`. If that is null, nothing is written and the result is StoredFile{}. If
// `drafts` is given, the file is added to that list instead of being committed. Throws Error if the
// disk fails.
StoredFile write_names(const std::string& folder, const JobTable& table,
                       const FileStore& store = disk(), Drafts* drafts = nullptr);

// The name that the file has for a row whose own name is empty, such as a row of biases.
std::string name_of_unnamed_row(uint32_t row);

// Returns what write_names() would return, without writing. Comparing this with the entry in a
// checkpoint's manifest (the list of its files, manifest.h) shows whether the names have changed.
StoredFile names_file_of(const JobTable& table);

// Returns a dictionary that maps each name to its row. `table` is the table's entry in the
// manifest. Throws Error if the file is damaged or a name occurs twice.
Dictionary read_names(const std::string& folder, const StoredTable& table);

}  // namespace hemiola
