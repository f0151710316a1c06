// Reads a file as a stream of bytes and unpacks it. The file's first bytes tell how it is packed,
// never its name.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/core/check.h"

namespace hemiola {

class MissingFile : public Error {
  using Error::Error;
};

enum class Packing : uint8_t { none, gzip, zstd, bzip2 };

// `head`: the beginning of the file; four bytes are enough.
Packing packing_of(std::string_view head);

// Thread safety: one thread at a time.
class Source {
 public:
  virtual ~Source() = default;

  // Fills `into` with up to `room` bytes and returns how many; 0: the end of the file. Throws
  // Error, which names the file, if it is unreadable, damaged, or cut off. REQUIRES: room > 0.
  virtual size_t read(char* into, size_t room) = 0;
};

// Throws MissingFile, or Error if the file is a directory, not readable, or packed in an
// unknown way. Several packed streams in a row count as one file.
std::unique_ptr<Source> open_source(const std::string& path);

// The files that a list of paths, separated by commas, stands for. A folder stands for its files;
// `*`, `?` and `[...]` stand for what they do in a shell. Such files come in order of their names,
// without those that are empty. Of several files those are left out that speak of the others, such
// as README. Throws MissingFile when there is none.
std::vector<std::string> listed_files(const std::string& list,
                                      std::vector<std::string>* left_out = nullptr);

}  // namespace hemiola
