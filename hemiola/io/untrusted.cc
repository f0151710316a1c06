#include "hemiola/unstable/io/untrusted.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/io/file_store.h"
#include "hemiola/unstable/io/publish.h"

namespace hemiola {
namespace {

namespace fs = std::filesystem;

constexpr const char* kAnchorFile = "/origin";
constexpr const char* kIdentityFile = "/origin.id";

fs::file_status status_of(const std::string& path) {
  std::error_code ignored;
  return fs::symlink_status(path, ignored);
}

bool is_special(const fs::file_status& status) {
  return fs::is_symlink(status) || fs::is_other(status);
}

// Empty if the file is missing.
std::string identity_of(const std::string& path) {
  struct stat info{};
  if (::lstat(path.c_str(), &info) != 0) return "";
  return fmt::format("{} {} {}\n", info.st_ino, info.st_ctim.tv_sec, info.st_ctim.tv_nsec);
}

}  // namespace

bool is_link(const std::string& path) { return fs::is_symlink(status_of(path)); }

bool is_regular_file(const std::string& path) { return fs::is_regular_file(status_of(path)); }

void refuse_special_file(const std::string& path) {
  const fs::file_status status = status_of(path);
  if (!is_special(status)) return;
  throw Error(path + " is " +
              (fs::is_symlink(status) ? "a symbolic link" : "a pipe, a socket or a device") +
              ", but models and runs may contain only regular files and folders; remove it, "
              "or replace it with a copy if you trust it");
}

void refuse_special_files_below(const std::string& path) {
  refuse_special_file(path);
  for (const std::string& name : names_in(path)) refuse_special_files_below(path + "/" + name);
}

int open_regular_file(const std::string& path, int flags) {
  // Opening a device can have effects of its own, so the type is checked before and after.
  if (!is_special(status_of(path))) {
    const int file = ::open(path.c_str(), flags | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0666);
    struct stat info{};
    if (file < 0 || (::fstat(file, &info) == 0 && S_ISREG(info.st_mode))) return file;
    ::close(file);
  }
  errno = EINVAL;
  return -1;
}

std::string read_regular_file(const std::string& path) {
  return is_regular_file(path) ? text_in(path) : "";
}

std::string replace_control_characters(std::string text) {
  for (size_t i = 0; i < text.size(); ++i) {
    const auto byte = static_cast<unsigned char>(text[i]);
    if (byte == '\n' || byte == '\t') continue;
    // The C1 controls, U+0080 to U+009F, take two bytes.
    const bool is_c1 = byte == 0xC2 && static_cast<unsigned char>(text[i + 1]) < 0xA0;
    if (byte < 0x20 || byte == 0x7F || is_c1) text.replace(i, is_c1 ? 2 : 1, "?");
  }
  return text;
}

void mark_as_made_here(const std::string& folder) {
  publish_file(folder + kAnchorFile, "");
  publish_file(folder + kIdentityFile, identity_of(folder + kAnchorFile));
}

bool was_made_here(const std::string& folder) {
  const std::string identity = identity_of(folder + kAnchorFile);
  return !is_link(folder) && !identity.empty() &&
         identity == read_regular_file(folder + kIdentityFile);
}

}  // namespace hemiola
