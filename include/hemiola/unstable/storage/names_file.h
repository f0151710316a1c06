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

// Passes the text of the file to `sink` in chunks, and returns the manifest's entry for it. If row
// 17 has no name, its line is "#17". If `table.names` is null, the result is StoredFile{}.
StoredFile feed_names(const JobTable& table,
                      const std::function<void(std::span<const std::byte>)>& sink);
// The same into the table's file in `folder`. Throws Error if the disk fails.
StoredFile write_names(const std::string& folder, const JobTable& table);

// The name that the file has for a row whose own name is empty, such as a row of biases.
std::string name_of_unnamed_row(uint32_t row);

// Maps each name to its row. Throws Error if the file is damaged or a name occurs twice.
Dictionary read_names(const std::string& folder, const StoredTable& table);

}  // namespace hemiola
