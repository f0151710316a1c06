// Access to files in a folder that somebody else may have prepared, such as a downloaded model.
//
// Such a folder can contain a symbolic link that leads to the user's own files, a named pipe that
// blocks its reader forever, or a device that never ends. The functions here accept only regular
// files and folders, and no links to them. They examine only the last component of a path, because
// those before it are either the user's choice or have been checked by the caller. SECURITY.md has
// the threat model.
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

// A cache of parsed training data holds arrays of indexes that training uses without checking them,
// so a cache that was made elsewhere must not be used. mark_as_made_here() creates a file in the
// cache's `folder`, and records that file's inode number and change time in a second file. The file
// system chooses both values, so copying the folder or extracting it from an archive does not keep
// them. The function throws DiskError if it cannot write. was_made_here() checks that the first
// file still has the recorded values.
void mark_as_made_here(const std::string& folder);
bool was_made_here(const std::string& folder);

}  // namespace hemiola
