#include "hemiola/unstable/io/publish.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <utility>

#include "hemiola/io/disk_calls.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

namespace fs = std::filesystem;

constexpr int kMaxNestedLinks = 40;  // the limit of Linux on nested symbolic links

}  // namespace

std::string follow_links(std::string path) {
  std::error_code error;
  for (int links = 0; links < kMaxNestedLinks && fs::is_symlink(path, error); ++links) {
    path = fs::path(path).parent_path() / fs::read_symlink(path, error);
  }
  return path;
}

std::string folder_of(const std::string& path) {
  const std::string folder = std::filesystem::path(path).parent_path();
  return folder.empty() ? "." : folder;
}

Publisher::Publisher(std::string path, const FileStore& store)
    : store_(store), path_(std::move(path)) {
  const DiskCalls::Scope call;
  // The rename would destroy a pipe or a device.
  std::error_code ignored;
  const fs::file_status existing = fs::status(path_, ignored);
  if (fs::exists(existing) && !fs::is_regular_file(existing)) {
    throw Error("cannot write " + path_ + ": it is not a regular file");
  }
  // The temporary name may be taken by a process on another machine, or left over from a crash.
  for (int attempt = 0; !file_; ++attempt) {
    temporary_path_ = fmt::format("{}.part{}-{}", path_, ::getpid(), attempt);
    const int error = store_.create(temporary_path_, file_);
    if (error != 0 && (error != EEXIST || attempt == 1000)) fail("create", error);
  }
  has_temporary_file_ = true;
}

Publisher::~Publisher() {
  file_.reset();
  // If it cannot be removed, its name shows that it is unfinished.
  if (has_temporary_file_) [[maybe_unused]]
    const int ignored = store_.remove(temporary_path_);
}

void Publisher::write(const void* data, size_t size) {
  const int error = file_->write({static_cast<const std::byte*>(data), size});
  if (error != 0) fail("write", error);
}

void Publisher::sync() {
  if (!file_) return;
  const int error = std::exchange(file_, nullptr)->sync();
  if (error != 0) fail("write", error);
}

void Publisher::commit_without_folder_sync() {
  HEMIOLA_CHECK(has_temporary_file_);
  sync();
  if (const int error = store_.rename(temporary_path_, path_); error != 0) fail("publish", error);
  has_temporary_file_ = false;
}

void Publisher::commit() {
  commit_without_folder_sync();
  if (const int error = store_.sync_folder(folder_of(path_)); error != 0) fail("publish", error);
}

void Publisher::fail(const char* what, int error) const {
  throw DiskError(std::string("cannot ") + what + " " + path_ + ": " + error_text(error), error);
}

void publish_file(const std::string& path, std::string_view contents, const FileStore& store) {
  Publisher file(path, store);
  file.write(contents.data(), contents.size());
  file.commit();
}

}  // namespace hemiola
