// The disk, for files that must survive a crash. Tests replace it to let any call fail, or be the
// last (faulty_disk_for_test.h).
//
// After a crash only this is certain, as in POSIX: the bytes of synced files, and the names in
// synced folders.
#pragma once

#include <cerrno>
#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "hemiola/core/check.h"

namespace hemiola {

// A disk that fails or is full. The text names the file. The code is disk_full if `error_number`
// (an errno) says that the disk or a quota is full.
class DiskError : public Error {
 public:
  explicit DiskError(const std::string& text, int error_number = 0)
      : Error(text, error_number == ENOSPC || error_number == EDQUOT ? ErrorCode::disk_full
                                                                     : ErrorCode::invalid_input) {}
};

// Functions return 0 or an errno.
class FileStore {
 public:
  class File {
   public:
    virtual ~File() = default;  // closes
    // Writes all bytes or returns an error.
    [[nodiscard]] virtual int write(std::span<const std::byte> bytes) = 0;
    // Puts the bytes on the disk, and closes the file.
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
  // Files go to another machine, whose folders cannot be seen here.
  virtual bool is_far() const { return false; }
};

// The real disk.
const FileStore& disk();

// The names in a folder, sorted; none if it is missing. (Reading needs no FileStore.)
std::vector<std::string> names_in(const std::string& folder);
// The content of a file; empty if it cannot be read.
std::string text_in(const std::string& path);
// False also if the path cannot be accessed.
bool is_there(const std::string& path);

std::string error_text(int error);

}  // namespace hemiola
