// Makes a file appear whole or not at all: writes it under another name, syncs and renames it.
// A symbolic link in its place is replaced, not followed, because the folder may be a stranger's.
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "hemiola/io/file_store.h"

namespace hemiola {

class Publisher {
 public:
  // All functions throw Error if the disk fails. Then, and without commit(), the new file is
  // removed and an old one stays.
  explicit Publisher(std::string path, const FileStore& store = disk());
  ~Publisher();
  Publisher(const Publisher&) = delete;
  Publisher& operator=(const Publisher&) = delete;

  void write(const void* data, size_t size);
  // Call this after the last write: puts the file on the disk, but not yet in its place. The
  // commit() after it needs no more room.
  void sync();
  void commit();

 private:
  [[noreturn]] void fail(const char* what, int error) const;

  const FileStore& store_;
  std::string path_;
  std::string part_;  // the file's name until commit
  std::unique_ptr<FileStore::File> file_;
  bool there_ = false;  // part_ exists
};

// The file that `path` leads to. For output whose path the user has typed, so that a link stays.
std::string behind_links(std::string path);

// The folder that contains `path`.
std::string folder_of(const std::string& path);

}  // namespace hemiola
