// Reads and decompresses a file. The compression is detected from its first bytes, not its name.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/unstable/core/check.h"

namespace hemiola {

class MissingFile : public Error {
  using Error::Error;
};

enum class Compression : uint8_t { none, gzip, zstd, bzip2 };

// Four bytes are enough.
Compression compression_of(std::string_view head);

// Thread safety: one thread at a time.
class Source {
 public:
  virtual ~Source() = default;

  // Reads up to `room` bytes and returns how many, or 0 at the end of the file. Throws Error,
  // naming the file, if it is unreadable, damaged or truncated. REQUIRES: room > 0.
  virtual size_t read(char* into, size_t room) = 0;
};

// Throws MissingFile if there is no such file, and Error if it is a directory, is unreadable or has
// an unsupported compression. Concatenated compressed streams are read as one file.
std::unique_ptr<Source> open_source(const std::string& path);

// Expands a comma-separated list of paths. A folder stands for its files that are not hidden. In a
// path that does not exist, `*`, `?` and `[...]` work as in a shell. The files of a folder or
// pattern are sorted by name. Throws MissingFile if it has none.
//
// Empty files and documentation (README, LICENSE and COPYING, in upper or lower case) are omitted
// unless there are no other files. Subfolders are not searched. They and the documentation are
// listed in `left_out`.
std::vector<std::string> listed_files(const std::string& list,
                                      std::vector<std::string>* left_out = nullptr);

}  // namespace hemiola
