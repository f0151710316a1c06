// Writes a file under a temporary name, syncs it and renames it, so that it appears complete or not
// at all. A symbolic link at the path is replaced and not followed, because someone else may have
// put it there to have another file overwritten.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "hemiola/unstable/io/file_store.h"

namespace hemiola {

class Publisher {
 public:
  // All methods throw Error if the disk fails, and the constructor also if `path` leads to
  // something other than a regular file. Without a commit, the destructor removes the temporary
  // file.
  explicit Publisher(std::string path, const FileStore& store = disk());
  ~Publisher();
  Publisher(const Publisher&) = delete;
  Publisher& operator=(const Publisher&) = delete;

  void write(const void* data, size_t size);
  // Optionally call this after the last write. It flushes the file to disk under its temporary
  // name, so that a later commit() needs no more disk space.
  void sync();
  // Renames the file, and then syncs its folder, so that the new name survives a crash. If only the
  // latter fails, this throws although the file is in place.
  void commit();
  // Like commit(), for a file that need not survive a crash. It throws only if the file has not
  // been renamed.
  void commit_without_folder_sync();

 private:
  [[noreturn]] void fail(const char* what, int error) const;

  const FileStore& store_;
  std::string path_;
  std::string temporary_path_;
  std::unique_ptr<FileStore::File> file_;
  bool has_temporary_file_ = false;
};

// Writes and commits a file whose contents are all in memory. Throws Error if the disk fails.
void publish_file(const std::string& path, std::string_view contents,
                  const FileStore& store = disk());

// Follows symbolic links in `path`. Use it for an output path that the user has typed, so that
// publishing replaces the link's target and not the link.
std::string follow_links(std::string path);

// The folder that contains `path`.
std::string folder_of(const std::string& path);

}  // namespace hemiola
