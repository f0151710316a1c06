// Access to a folder that somebody else may have prepared, such as a downloaded model
// (SECURITY.md). These functions accept only regular files and folders, and no links, pipes or
// devices. They examine only the last component of a path; the others are the user's choice or have
// been checked by the caller.
#pragma once

#include <string>

namespace hemiola {

bool is_link(const std::string& path);
// False for a symbolic link, even if it leads to a regular file.
bool is_regular_file(const std::string& path);

// Throws Error if `path` is a symbolic link, a pipe, a socket or a device. A missing file is
// accepted.
void refuse_special_file(const std::string& path);
// Like refuse_special_file(), for `path` and everything below it.
void refuse_special_files_below(const std::string& path);

// Like open(2), but it fails with EINVAL for anything other than a regular file, and never blocks.
int open_regular_file(const std::string& path, int flags);
// The content of a regular file; empty if `path` is not a regular file or cannot be read.
std::string read_regular_file(const std::string& path);

// Replaces each control character in UTF-8 `text` with "?", except for tabs and newlines. A text
// from an untrusted file could otherwise send escape sequences to the terminal that prints it.
std::string replace_control_characters(std::string text);

// Training does not check the indexes in a cache of parsed data, so a cache that was made elsewhere
// must not be used. The mark records a new file's inode number and change time, which neither a
// copy nor an archive preserves. mark_as_made_here() throws DiskError if it cannot write.
void mark_as_made_here(const std::string& folder);
bool was_made_here(const std::string& folder);

}  // namespace hemiola
