// The interface through which all crash-safe code writes, so that tests can fail any call or
// simulate a crash after it. As in POSIX, a file's content is durable only after File::sync(), and
// the names in a folder only after sync_folder().
#pragma once

#include <cerrno>
#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "hemiola/unstable/core/check.h"

namespace hemiola {

// Thrown when a disk fails or is full. `error_number` is an errno value.
class DiskError : public Error {
 public:
  explicit DiskError(const std::string& text, int error_number = 0)
      : Error(text, error_number == ENOSPC || error_number == EDQUOT ? ErrorCode::disk_full
                                                                     : ErrorCode::invalid_input) {}
};

// Methods return 0 on success and an errno value on failure.
class FileStore {
 public:
  class File {
   public:
    virtual ~File() = default;  // closes
    // Writes all bytes or returns an error.
    [[nodiscard]] virtual int write(std::span<const std::byte> bytes) = 0;
    // Flushes the bytes to disk and closes the file.
    [[nodiscard]] virtual int sync() = 0;
  };

  virtual ~FileStore() = default;

  // Creates a new file; EEXIST if there is one.
  [[nodiscard]] virtual int create(const std::string& path, std::unique_ptr<File>& file) const = 0;
  // Replaces what is at `to`.
  [[nodiscard]] virtual int rename(const std::string& from, const std::string& to) const = 0;
  // Removes a file or an empty folder.
  [[nodiscard]] virtual int remove(const std::string& path) const = 0;
  // The parent folder must exist; EEXIST if the folder exists.
  [[nodiscard]] virtual int make_folder(const std::string& path) const = 0;
  [[nodiscard]] virtual int sync_folder(const std::string& path) const = 0;
};

// Returns the FileStore that writes to the real file system.
const FileStore& disk();

// Returns the sorted names in a folder, or none if the folder is missing.
std::vector<std::string> names_in(const std::string& folder);
// The content of a file; empty if it cannot be read.
std::string text_in(const std::string& path);
// Whether the path exists and can be accessed.
bool is_there(const std::string& path);

// The message for an errno value.
std::string error_text(int error);

}  // namespace hemiola
